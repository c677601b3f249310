// Package javafile has the code that the readers of all formats share. It loads and decodes files,
// limits their size, and collects warnings and errors.
package javafile
