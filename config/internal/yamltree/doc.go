// Package yamltree parses YAML, and keeps the tags and the line of each key. No message shows a
// value.
package yamltree
