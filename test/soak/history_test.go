//go:build unix

package soak

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"unique"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// record is one line of the history. Its times are those of now.
type record struct {
	What   what   `json:"what"`
	Worker string `json:"worker,omitempty"` // the process, its number of starts, and the worker in it: "go1.2/3"
	Lock   string `json:"lock,omitempty"`
	Shared bool   `json:"shared,omitempty"` // a reader
	Once   bool   `json:"once,omitempty"`   // a single attempt
	Call   int64  `json:"call,omitempty"`   // when the call began; At is when it ended
	At     int64  `json:"at"`
	Token  int64  `json:"token,omitempty"`
	Until  int64  `json:"until,omitempty"` // how long the hold was trusted when it was last asked; 0 if it was lost. Of a fault: when it had fully begun
	Wrote  int64  `json:"wrote,omitempty"` // after the write
	Write  write  `json:"write,omitempty"`
	Text   string `json:"text,omitempty"`  // an error, or what a fault does
	Loses  string `json:"loses,omitempty"` // the kind of the fault, if it can lose acknowledged data
	Usage  *usage `json:"usage,omitempty"`
}

// what says what a record is about.
type what string

const (
	entered   what = "entered"   // a lock was acquired
	left      what = "left"      // it was released, or that failed with Text
	excluded  what = "excluded"  // an owner that was certain of its lock could not enter it again
	refused   what = "refused"   // an acquisition failed with Text
	detached  what = "detached"  // a hold has become the ticket in Text, which is trusted Until
	redeems   what = "redeems"   // a call of Resume or Release with that ticket is about to begin
	resumed   what = "resumed"   // Resume has made a hold of it
	broke     what = "broke"     // the nemesis did what Text says
	mended    what = "mended"    // and has undone it, as far as needed
	measured  what = "measured"  // what a process uses, at its start and at its end
	handedOff what = "handedOff" // a write lock was handed off
	throttled what = "throttled" // a call has begun to wait in its client, because the server is slow
	stored    what = "stored"    // what the servers have after a time without faults; only for the reader
)

// usage is what a process uses.
type usage struct {
	Goroutines int   `json:"goroutines"`
	Heap       int64 `json:"heap"`
}

func (u usage) String() string {
	return fmt.Sprintf("%d goroutines and %d KB", u.Goroutines, u.Heap>>10)
}

// now is the system's monotonic clock in nanoseconds. All processes of the machine share it.
func now() int64 {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		panic(err)
	}
	return t.Nano()
}

// history is the part of the history that one process writes. Each record is written at once, so
// that a killed process loses none.
type history struct {
	mu   sync.Mutex
	file *os.File // guarded by mu
}

func openHistory(dir, process string) (*history, error) {
	file, err := os.OpenFile(filepath.Join(dir, process+".jsonl"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	return &history{file: file}, err
}

func (h *history) add(r record) {
	if r.At == 0 {
		r.At = now()
	}
	line, err := json.Marshal(r)
	if err != nil {
		panic(err)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, err := h.file.Write(append(line, '\n')); err != nil {
		panic(err)
	}
}

func (h *history) close() error { return h.file.Close() }

// readHistory gives the records of the processes whose names fit the pattern, those of each process
// in their order. A killed process may have left half a line at the end.
func readHistory(t testing.TB, dir, pattern string) iter.Seq[*record] {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, pattern+".jsonl"))
	require.NoError(t, err)
	return func(yield func(*record) bool) {
		for _, name := range files {
			if !readFile(t, name, yield) {
				return
			}
		}
	}
}

func readFile(t testing.TB, name string, yield func(*record) bool) (goOn bool) {
	t.Helper()
	file, err := os.Open(name)
	require.NoError(t, err)
	defer file.Close()
	for lines := bufio.NewReader(file); ; {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return true
		}
		require.NoError(t, err, name)
		r := new(record)
		require.NoError(t, json.Unmarshal(line, r), name)
		r.Worker, r.Write = unique.Make(r.Worker).Value(), unique.Make(r.Write).Value() // a million sections have few
		if !yield(r) {
			return false
		}
	}
}
