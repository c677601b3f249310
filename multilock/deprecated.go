package multilock

import (
	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/multilock/grouped"
)

// Group is some values of one name that are taken as one.
//
// Deprecated: Use [grouped.Lock], which is the same type.
type Group = grouped.Lock

// NewGroup describes the group of these values under that name.
//
// Deprecated: Use [grouped.New].
func NewGroup(client *redlatch.Client, name string, values ...string) *Group {
	return grouped.New(client, name, values...)
}
