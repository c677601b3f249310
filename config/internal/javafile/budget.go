package javafile

import (
	"fmt"
	"slices"
)

// MaxWork is the budget of one load, over all its files and readings. A unit is about one byte
// that the readers allocate, or a few nanoseconds. An ordinary file of MaxSize needs up to three
// quarters of the budget.
const MaxWork = 160 << 20

// Purpose is a category of the work of a load. The error for a spent budget names the most costly
// purpose.
type Purpose int

// The purposes of work.
const (
	OnText Purpose = iota
	OnKeys
	OnLookUps
	OnFiles
	OnMessages
)

var purposes = [...]struct{ name, wayOut string }{
	OnText:     {"the text of its files", "load a copy without the parts that are unrelated to Redis"},
	OnKeys:     {"its keys and aliases", "remove aliases that contain other aliases, or that repeat large values"},
	OnLookUps:  {"placeholders and lists", "replace the placeholders in the Redis settings with their values, and shorten long lists"},
	OnFiles:    {"imports and profiles", "load a copy with all the Redis settings in one file"},
	OnMessages: {"invalid and unknown keys", "check the path"},
}

// Budget bounds the time and the memory of one load. Aliases, placeholders, profiles and imports
// multiply each other's work, so separate limits would not bound the total. The zero Budget is
// unspent.
type Budget struct {
	total int64
	spent [len(purposes)]int64
}

// limitPanic is the panic that ends a load at a limit. With an error instead of a panic, each
// look-up of a key would need a check.
type limitPanic struct{ fault *Fault }

// Within runs a load, and returns the fault if the load has ended at a limit. Only such a load may
// call Spend, AtMost and End.
func Within(load func()) (fault *Fault) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case limitPanic:
			fault = cause.fault
		default:
			panic(cause)
		}
	}()
	load()
	return nil
}

// Spend charges the budget for n items that cost price units each, and ends the load once the
// budget is used up. Call Spend before the work.
func (b *Budget) Spend(on Purpose, n, price int) {
	work := int64(n) * int64(price)
	b.spent[on] += work
	if b.total += work; b.total > MaxWork {
		most := purposes[slices.Index(b.spent[:], slices.Max(b.spent[:]))]
		End(fmt.Sprintf("exceeds the processing limit of %d MiB, mostly because of %s", MaxWork>>20, most.name), most.wayOut)
	}
}

// AtMost ends the load if the configuration has n items of one sort, and n is above limit. things
// names these items in the error.
func AtMost(limit, n int, things string) {
	if n > limit {
		End("has too many "+things, fmt.Sprintf("use at most %d", limit))
	}
}

// End ends the load at a limit. wayOut tells the user what to do.
func End(what, wayOut string) {
	panic(limitPanic{&Fault{Field: "the configuration", Value: what, Allowed: wayOut, Sentence: true}})
}
