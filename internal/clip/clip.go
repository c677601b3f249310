// Package clip keeps error messages readable. The name of a lock can have 64 KiB.
package clip

import "unicode/utf8"

// Text cuts a text in a message to a readable length, between two characters.
func Text(s string) string { return To(s, 96) }

// To cuts a text after at most limit bytes, between two characters, and marks the cut.
func To(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	end := limit
	for end > limit-utf8.UTFMax+1 && !utf8.RuneStart(s[end]) { // bounded, because a name can be any bytes
		end--
	}
	return s[:end] + "…"
}
