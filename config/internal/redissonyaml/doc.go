// Package redissonyaml reads the redisson.yaml of a Java service. It knows every key of Redisson
// 3.16 to 4.9 and returns the settings that matter for locks, each with its position in the file.
package redissonyaml
