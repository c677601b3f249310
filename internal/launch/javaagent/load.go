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

func (a *Agent) load(ctx context.Context, req *request) (result LoadResult, err error) {
	value, err := a.call(ctx, req)
	if err != nil {
		return result, err
	}
	return result, json.Unmarshal(value, &result)
}
