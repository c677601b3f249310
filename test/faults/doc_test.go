// Package faults_test has calls and holds on one server while answers are lost or late, connections
// break, and callers give up.
package faults_test
