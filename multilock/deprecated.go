package multilock

import (
	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/multilock/grouped"
)

// Group locks several values under one name together.
//
// Deprecated: Use [grouped.Lock], which is the same type.
type Group = grouped.Lock

// NewGroup returns the lock for the given values under name.
//
// Deprecated: Use [grouped.New].
func NewGroup(client *redlatch.Client, name string, values ...string) *Group {
	return grouped.New(client, name, values...)
}
