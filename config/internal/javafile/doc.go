// Package javafile has what the readers of all formats share: the text of a file, its limits, and
// the report of what is wrong in it.
package javafile
