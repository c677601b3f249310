package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redlatch/redlatch/tools/internal/events"
	"github.com/redlatch/redlatch/tools/internal/topics"
)

// cell is one Redisson on one server in one topology, and the result. Its exported fields are kept
// in a file.
type cell struct {
	Redisson, Server, Topology string

	NotRun string         // why; "" when it ran
	Passed int            // checks: a topic in one direction
	Known  map[string]int // checks that failed as they were known to, by the name of the difference
	Absent map[string]int // topics that there are none of in this release, by the name of the difference
	Failed []string       // checks that failed otherwise, and topics that did not run
	Took   time.Duration
	Commit string
}

func (c *cell) String() string {
	return fmt.Sprintf("Redisson %s, %s, %s", c.Redisson, c.Server, c.Topology)
}

// line is what the screen shows of it.
func (c *cell) line() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%-45s %s", c, c.result())
	if c.NotRun == "" {
		fmt.Fprintf(&b, "  %.0fs", c.Took.Seconds())
	}
	for _, failed := range c.Failed {
		fmt.Fprintf(&b, "\n    failed: %s", failed)
	}
	return b.String()
}

// topics are those of the selection that this cell runs; the others are noted as absent.
func (c *cell) topics() (list []string) {
	c.Absent = make(map[string]int)
	for _, topic := range selection {
		if d := c.find(topic, true); d != nil {
			c.Absent[d.name]++
		} else {
			list = append(list, topic)
		}
	}
	return list
}

// find returns the known difference that a topic shows in this cell; nil if there is none.
func (c *cell) find(topic string, absent bool) *difference {
	for _, d := range differences {
		if d.absent == absent && d.concerns(c) && slices.ContainsFunc(d.topics, func(pattern string) bool {
			return regexp.MustCompile("^(" + pattern + ")$").MatchString(topic)
		}) {
			return d
		}
	}
	return nil
}

// run runs the tests. An error says that they could not run, not that one failed.
func (c *cell) run(ctx context.Context, program string) error {
	topics := c.topics()
	quoted := make([]string, len(topics))
	for i, topic := range topics {
		quoted[i] = regexp.QuoteMeta(topic)
	}
	cmd := exec.CommandContext(ctx, "go", "tool", "test2json", "-p", "interop", program, //nolint:gosec // a path of ours
		"-test.v=test2json", "-test.timeout", "8m", "-test.run", "^TestInterop$")
	cmd.Dir = filepath.Join("..", "interop")
	cmd.Env = append(os.Environ(), "REDLATCH_REDISSON_VERSION="+c.Redisson, "REDLATCH_REDIS_VERSION="+c.Server,
		"REDLATCH_TOPOLOGY="+c.Topology, "REDLATCH_TOPICS=^("+strings.Join(quoted, "|")+")$", "REDLATCH_PROGRAMS=20")
	cmd.WaitDelay = 10 * time.Second
	out, err := cmd.StdoutPipe()
	if err != nil {
		return fmt.Errorf("run the tests: %w", err)
	}
	cmd.Stderr = os.Stderr
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("run the tests: %w", err)
	}
	v := verdict{cell: c, seen: make(map[string]bool), said: make(map[string]*strings.Builder)}
	if err := events.Read(out, v.visit); err != nil {
		return err
	}
	err = cmd.Wait()
	if exit := new(exec.ExitError); err != nil && !errors.As(err, &exit) {
		return fmt.Errorf("run the tests: %w", err)
	}
	c.Took = time.Since(began)
	v.finish(topics, err != nil)
	if len(v.Failed) == 0 {
		return nil
	}
	file := filepath.Join(folder, "matrix "+c.String()+".txt")
	if err := os.WriteFile(file, []byte(v.output.String()), 0o600); err != nil {
		return fmt.Errorf("save the output of the tests: %w", err)
	}
	fmt.Println("The output of the failed tests is in", file)
	return nil
}

// verdict counts the results of a cell's tests.
type verdict struct {
	*cell
	seen   map[string]bool             // topics
	output strings.Builder             // what the program printed
	said   map[string]*strings.Builder // what each test printed
}

func (v *verdict) visit(e events.Event) {
	if e.Action == events.Output || e.Action == events.Raw {
		v.output.WriteString(e.Output)
		if v.said[e.Test] == nil {
			v.said[e.Test] = new(strings.Builder)
		}
		v.said[e.Test].WriteString(e.Output)
		return
	}
	n, _ := topics.Read(e.Test)
	if n.Topic == "" || n.Test != e.Test || !e.Outcome() {
		return
	}
	direction, topic := n.Direction, n.Topic
	v.seen[topic] = true
	switch d := v.find(topic, false); {
	case e.Action == events.Pass:
		v.Passed++
	case d != nil && v.said[e.Test] != nil && strings.Contains(v.said[e.Test].String(), d.says):
		if v.Known == nil {
			v.Known = make(map[string]int)
		}
		v.Known[d.name]++
	default:
		v.Failed = append(v.Failed, direction+": "+topic)
	}
}

// finish adds the topics that did not run.
func (v *verdict) finish(topics []string, broken bool) {
	for _, topic := range topics {
		if !v.seen[topic] {
			v.Failed = append(v.Failed, "did not run: "+topic)
		}
	}
	if broken && len(v.Failed) == 0 && len(v.Known) == 0 {
		v.Failed = append(v.Failed, "the tests ended with an error")
	}
}
