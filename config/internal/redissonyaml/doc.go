// Package redissonyaml reads the redisson.yaml of a Java service. It knows every key of Redisson
// 3.16 to 4.8 and returns the settings that matter to a client of locks, each with its place in the
// file.
package redissonyaml
