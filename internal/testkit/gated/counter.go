// Package gated is the judge of fencing tokens in the simulation and the soak. It knows nothing of
// faults, so no fault excuses anything.
package gated

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redlatch/redlatch/fencedlock/gate"
)

// Counter is a number behind a gate, which checks each read and each write. The zero value is ready
// to use, and it is safe for concurrent use.
type Counter struct {
	mu      sync.Mutex // guards the rest
	gate    gate.Memory
	seen    []sighting // in the order of time and of tokens
	verdict Verdict
}

type sighting struct {
	at    time.Time
	token int64
}

// Verdict is what a Counter has seen.
type Verdict struct {
	Written, Refused int
	LostUpdates      []string // writes that passed the gate although another one came after their read
	OldTokens        []string // tokens that were not greater than an earlier one
}

// Faults lists all that is wrong.
func (v Verdict) Faults() []string { return slices.Concat(v.LostUpdates, v.OldTokens) }

// Update reads the counter, calls work, and writes. The token must be greater than all that were
// here before the time called: the start of its acquisition, less what the servers' clocks differ.
func (c *Counter) Update(token int64, called time.Time, work func()) {
	if count, admitted := c.read(token, called); admitted {
		work()
		c.write(token, count)
	}
}

func (c *Counter) read(token int64, called time.Time) (count int, admitted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	earlier, _ := slices.BinarySearchFunc(c.seen, called, func(s sighting, t time.Time) int { return s.at.Compare(t) })
	if earlier > 0 && token <= c.seen[earlier-1].token {
		c.verdict.OldTokens = append(c.verdict.OldTokens, fmt.Sprintf("the token %d follows %d", token, c.seen[earlier-1].token))
	}
	if !c.admitLocked(token) {
		return 0, false
	}
	c.seen = append(c.seen, sighting{time.Now(), token})
	return c.verdict.Written, true
}

func (c *Counter) write(token int64, read int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.admitLocked(token) {
		return
	}
	if c.verdict.Written != read {
		c.verdict.LostUpdates = append(c.verdict.LostUpdates, fmt.Sprintf("the token %d overwrites the update %d", token, read+1))
	}
	c.verdict.Written++
}

func (c *Counter) admitLocked(token int64) bool {
	err := c.gate.Admit("counter", token)
	if err != nil {
		c.verdict.Refused++
	}
	return err == nil
}

// Verdict is the verdict so far.
func (c *Counter) Verdict() Verdict {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.verdict
}
