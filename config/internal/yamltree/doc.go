// Package yamltree parses YAML, and keeps the tags and the line of each key. Its errors never quote
// a value, which could be a password.
package yamltree
