package yamltree

import (
	"fmt"
	"math"

	"github.com/goccy/go-yaml/token"

	"github.com/redlatch/redlatch/config/internal/javafile"
)

// Without these limits, a file below javafile.MaxSize could cost gigabytes or minutes.
const (
	// maxNesting limits the lists and mappings within each other, in any notation.
	maxNesting = 100
	// maxParserCost limits the two steps in which the parser needs quadratic time and memory. The
	// parser copies the path of all parent keys for each value, and all later keys of an indented
	// mapping for each key. The limit allows over 5000 keys in one such mapping.
	maxParserCost = 16 << 20
	// maxMerged limits the mappings and entries that "<<" merges, counted again at each use.
	maxMerged = 100_000
	// maxExpanded limits the bytes of all entries that are read, counted again for each alias.
	maxExpanded = 32 << 20
	// entrySize is roughly the size of a Value in bytes.
	entrySize = 150
)

// usage counts what a file has used of its limits, over all its documents.
type usage struct{ parserCost, merged, expanded int }

func (u usage) overrun() bool { return u.merged > maxMerged || u.expanded > maxExpanded }

// Overrun returns a fault if entries were left out, because merges or aliases stand for too many.
func (t *Tree) Overrun() *javafile.Fault {
	switch {
	case t.used.merged > maxMerged:
		return javafile.FileFault("merges too many mappings", fmt.Sprintf(`use "<<" for at most %d keys in all`, maxMerged))
	case t.used.expanded > maxExpanded:
		return TooManyAliases()
	default:
		return nil
	}
}

// TooManyAliases returns the fault for a file whose aliases make it too large.
func TooManyAliases() *javafile.Fault {
	return javafile.FileFault("has aliases that stand for too many keys",
		"remove aliases that contain other aliases, or that repeat large values")
}

// level describes a place in a document.
type level struct {
	depth int // the number of lists and mappings around the place
	path  int // the length of their keys in bytes
}

// admit returns a fault if the tokens of a document would cost the parser too much.
func (u *usage) admit(tokens token.Tokens) *javafile.Fault {
	type parent struct {
		entry
		level
		keys int // of the entry's mapping, up to the entry
	}
	entries := blockEntries(tokens)
	root := entry{end: len(tokens), column: math.MinInt}
	if len(entries) > 0 {
		root.end = entries[0].first
	}
	deepest := u.addValue(tokens[:root.end], level{})
	parents := []parent{{entry: root}}
	for _, e := range entries {
		previous := parent{entry: e} // the previous entry of the same list or mapping, if there is one
		for !parents[len(parents)-1].contains(e) {
			previous = parents[len(parents)-1]
			parents = parents[:len(parents)-1]
		}
		keys, key := previous.keys, tokens[e.first:e.value]
		if !e.item {
			keys++
		}
		if key[0].Type == token.MappingValueType { // the key stands above, after a "?"
			key = tokens[previous.first:e.value]
		}
		at := parents[len(parents)-1].level
		at.depth++
		for _, t := range key {
			at.path += len(t.Value)
		}
		u.parserCost += keys + at.path
		deepest = max(deepest, u.addValue(tokens[e.value:e.end], at))
		parents = append(parents, parent{e, at, keys})
	}
	switch {
	case deepest > maxNesting:
		return javafile.FileFault("is nested too deep",
			fmt.Sprintf("use at most %d lists and mappings within each other", maxNesting))
	case u.parserCost > maxParserCost:
		return javafile.FileFault("has too many keys in one mapping, or too many values under long keys",
			"check the path, because a configuration needs far fewer")
	default:
		return nil
	}
}

// addValue adds the cost of a value that may have brackets and braces, and returns the depth of its
// deepest part.
func (u *usage) addValue(tokens token.Tokens, at level) (deepest int) {
	deepest = at.depth
	var open []level // the level inside each open bracket or brace
	for i, t := range tokens {
		switch t.Type {
		case token.SequenceStartType, token.MappingStartType:
			at.depth++
			open = append(open, at)
		case token.SequenceEntryType: // the parser also accepts dashes within brackets
			at.depth++
		case token.MappingValueType:
			at.path += len(tokens[max(i-1, 0)].Value)
		case token.SequenceEndType, token.MappingEndType:
			open = open[:max(len(open)-1, 0)]
		case token.CollectEntryType:
			if len(open) > 0 {
				at = open[len(open)-1]
			}
		}
		u.parserCost += at.path
		deepest = max(deepest, at.depth)
	}
	return deepest
}
