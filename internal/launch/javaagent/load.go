package javaagent

import (
	"context"
	"encoding/json"
	"time"
)

// LoadResult is what threads have done that lock and unlock again and again.
type LoadResult struct {
	Sections int           `json:"sections"`
	InTime   int           `json:"inTime"`   // sections that ended within the length
	Median   time.Duration `json:"medianNs"` // of a section, with the wait for its lock
	P99      time.Duration `json:"p99Ns"`
	CPU      time.Duration `json:"cpuNs"` // of the JVM
}

// Load has one thread for each of the locks, which must name their clients; see Lock.Of. The same
// lock may be there several times. The JVM measures the result by itself.
func (a *Agent) Load(ctx context.Context, locks []Lock, length time.Duration) (LoadResult, error) {
	return a.load(ctx, &request{Op: "load", Locks: locks, LengthMs: length.Milliseconds()})
}

// LoadOneByOne is like Load, for locks of KindMulti. A section takes the members in their order,
// fenced ones with their tokens, and releases them backwards. A member that is there twice is
// re-entered.
func (a *Agent) LoadOneByOne(ctx context.Context, locks []Lock, length time.Duration) (LoadResult, error) {
	return a.load(ctx, &request{Op: "load", Locks: locks, LengthMs: length.Milliseconds(), OneByOne: true})
}

// Drawing says how the sections of LoadDrawing choose their locks.
type Drawing struct {
	Names int           // how many numbers a section draws; several make a multi-lock
	Among int           // the numbers are 0 to Among-1
	Hold  time.Duration // how long a section keeps its locks, in whole milliseconds
}

// LoadDrawing is like Load, but each section appends random numbers to the name of its lock.
func (a *Agent) LoadDrawing(ctx context.Context, locks []Lock, d Drawing, length time.Duration) (LoadResult, error) {
	return a.load(ctx, &request{
		Op: "load", Locks: locks, LengthMs: length.Milliseconds(), Pool: d.Among, Draw: d.Names, HoldMs: d.Hold.Milliseconds(),
	})
}

func (a *Agent) load(ctx context.Context, req *request) (result LoadResult, err error) {
	value, err := a.call(ctx, req)
	if err != nil {
		return result, err
	}
	return result, json.Unmarshal(value, &result)
}

// Writes are JDBC transactions, each under the plain locks of its rows.
type Writes struct {
	URL   string `json:"url"`   // for JDBC
	Rows  int    `json:"rows"`  // how many keys a transaction draws
	Among int    `json:"among"` // the keys are 0 to Among-1
	// Read and Update have a placeholder for each key, and Insert has one for the first key. Read
	// must return a positive number for each key.
	Read   string `json:"read"`
	Update string `json:"update"`
	Insert string `json:"insert"`

	Clients []string `json:"clients"` // RunWrites sets their names
}

// RunWrites has a thread with its own connection for each of the clients, which may be there
// several times. The name of a lock is the prefix and a key.
func (a *Agent) RunWrites(ctx context.Context, clients []*Client, prefix string, w Writes, length time.Duration) (LoadResult, error) {
	w.Clients = make([]string, len(clients))
	for i, c := range clients {
		w.Clients[i] = c.name
	}
	return a.load(ctx, &request{Op: "writes", Prefix: prefix, Writes: &w, LengthMs: length.Milliseconds()})
}
