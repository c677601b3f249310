// Matrix runs some of the interop tests with several releases of Redisson, servers and topologies,
// and writes a document with the results:
//
//	matrix -out ../docs/compatibility.md
//
// Run it in the folder tools, as make matrix does. A cell is one Redisson, one server and one
// topology. By default each release meets each topology, and each server meets each topology; -all
// runs the whole grid. known.go lists what a release of Redisson does not have, and what is known
// to differ, with the reasons. The document shows them. Matrix exits with 1 when a cell failed in
// another way, or when none ran.
//
// The results are saved in .build/matrix.json after each cell, and beside it the output of a cell
// that failed. -render writes the document again from them. With -resume, a run leaves out the
// cells that have passed on the same commit.
//
// With -keep, the document keeps its rows for the releases of Redisson that this run leaves out.
//
// With -for, no cell begins after that time, and the document says which did not run.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	allRedissons  = "4.9.0,4.8.0,4.7.0,4.3.0,4.0.0,3.52.0,3.45.0,3.24.3,3.16.8"
	allServers    = "7.0.15,8.8.0,valkey-9.1.0,6.2.5"
	allTopologies = "single,cluster,sentinel"

	folder = "../.build" // of what is kept between runs
)

func main() { os.Exit(run()) }

func run() (code int) {
	redissons := flag.String("redisson", allRedissons, "the releases of Redisson")
	servers := flag.String("servers", allServers, "the servers, by the names that redisproc has for them")
	topologies := flag.String("topologies", allTopologies, "the topologies")
	out := flag.String("out", "", "where to write the document; empty: the screen")
	limit := flag.Duration("for", 0, "begin no cell after this time; 0: no limit")
	resume := flag.Bool("resume", false, "leave out the cells that have passed in an earlier run of this commit")
	grid := flag.Bool("all", false, "run each release on each server in each topology")
	parallel := flag.Int("parallel", 2, "how many cells run side by side")
	render := flag.Bool("render", false, "run nothing: write the document from the results of the last run")
	keep := flag.Bool("keep", false, "keep the rows that the document has for other releases of Redisson")
	flag.Parse()
	if *parallel < 1 || flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "matrix: -parallel is at least 1, and lists have commas between their names")
		return 2
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	m := matrix{
		redissons: strings.Split(*redissons, ","), servers: strings.Split(*servers, ","), topologies: strings.Split(*topologies, ","),
		file: filepath.Join(folder, "matrix.json"), resume: *resume, grid: *grid, parallel: *parallel,
	}
	if *limit > 0 {
		m.until = time.Now().Add(*limit)
	}
	var err error
	if *keep {
		if m.former, err = os.ReadFile(*out); err != nil {
			fmt.Fprintln(os.Stderr, "matrix: -keep needs the document in -out:", err)
			return 2
		}
	}
	if *render {
		m.cells, err = m.load()
	} else {
		err = m.all(ctx)
	}
	if len(m.cells) > 0 {
		err = errors.Join(err, write(*out, m.document()))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "matrix:", err)
	}
	if err != nil || !m.passed() {
		return 1
	}
	return 0
}

func write(path, text string) error {
	if path == "" {
		fmt.Print(text)
		return nil
	}
	return os.WriteFile(path, []byte(text), 0o644) //nolint:gosec // a document
}

// matrix is one run.
type matrix struct {
	redissons, servers, topologies []string

	grid     bool // all cells
	parallel int
	until    time.Time // zero: no end
	file     string    // keeps the cells between runs
	resume   bool      // leave out what has passed before
	former   []byte    // the document whose other rows are kept; nil: none

	mu    sync.Mutex
	cells []*cell // guarded by mu while cells run
}

// load reads the results of the last run.
func (m *matrix) load() (cells []*cell, err error) {
	text, err := os.ReadFile(m.file)
	if err == nil {
		err = json.Unmarshal(text, &cells)
	}
	if err != nil {
		return nil, fmt.Errorf("read the results: %w", err)
	}
	return cells, nil
}

// earlier are the cells that have passed on a commit in earlier runs, by their names. Without
// resume there are none.
func (m *matrix) earlier(commit string) map[string]*cell {
	passed := make(map[string]*cell)
	cells, _ := m.load() // without them, all cells run
	for _, c := range cells {
		if m.resume && c.Commit == commit && c.NotRun == "" && len(c.Failed) == 0 {
			passed[c.String()] = c
		}
	}
	return passed
}

// keep saves the results so far.
func (m *matrix) keep() error {
	text, err := json.Marshal(m.cells)
	if err == nil {
		err = os.WriteFile(m.file, text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("save the results: %w", err)
	}
	return nil
}

// all runs the cells, some at a time. One that fails does not stop the others.
func (m *matrix) all(ctx context.Context) error {
	commit := checkedOut(ctx)
	program, err := build(ctx)
	if err != nil {
		return err
	}
	earlier, chosen := m.earlier(commit), m.choose()
	todo := make(chan int, len(chosen))
	for i, c := range chosen {
		c.Commit, c.NotRun = commit, "the time was over"
		if done := earlier[c.String()]; done != nil {
			chosen[i] = done
		} else {
			todo <- i
		}
	}
	close(todo)
	m.cells = slices.Clone(chosen)
	errs := make([]error, len(chosen))
	var workers sync.WaitGroup
	for range m.parallel {
		workers.Go(func() {
			for i := range todo {
				if ctx.Err() == nil && (m.until.IsZero() || time.Now().Before(m.until)) {
					errs[i] = m.runCell(ctx, program, i, *chosen[i])
				}
			}
		})
	}
	workers.Wait()
	return errors.Join(errs...)
}

// runCell works on a copy of a cell, since the results are saved meanwhile.
func (m *matrix) runCell(ctx context.Context, program string, i int, c cell) error {
	c.NotRun = ""
	err := c.run(ctx, program)
	if ctx.Err() != nil {
		return context.Cause(ctx) // it was interrupted, and has no result
	}
	if err != nil {
		c.Failed = append(c.Failed, "the tests could not run")
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cells[i] = &c
	fmt.Println(c.line())
	return errors.Join(err, m.keep())
}

// passed says that a cell ran, and none failed.
func (m *matrix) passed() bool {
	return slices.ContainsFunc(m.cells, func(c *cell) bool { return c.NotRun == "" }) &&
		!slices.ContainsFunc(m.cells, func(c *cell) bool { return len(c.Failed) > 0 })
}

// choose returns the cells in the order in which they run. Each release and each server meets each
// topology. The servers shift with the topology, so that a release meets several of them.
func (m *matrix) choose() (cells []*cell) {
	if m.grid {
		return m.wholeGrid()
	}
	for i := range max(len(m.redissons), len(m.servers)) {
		for j, topology := range m.topologies {
			cells = append(cells, &cell{Redisson: m.redissons[i%len(m.redissons)], Server: m.servers[(i+j)%len(m.servers)], Topology: topology})
		}
	}
	return cells
}

// wholeGrid is in such an order that when the time is over, all releases of Redisson have met the
// first servers.
func (m *matrix) wholeGrid() (cells []*cell) {
	for _, server := range m.servers {
		for _, redisson := range m.redissons {
			for _, topology := range m.topologies {
				cells = append(cells, &cell{Redisson: redisson, Server: server, Topology: topology})
			}
		}
	}
	return cells
}

// checkedOut names the commit. Changes in docs do not count: this program and others make them.
func checkedOut(ctx context.Context) string {
	hash, err := exec.CommandContext(ctx, "git", "rev-parse", "--short", "HEAD").Output()
	if err != nil {
		return "unknown"
	}
	commit := strings.TrimSpace(string(hash))
	if exec.CommandContext(ctx, "git", "diff", "--quiet", "HEAD", "--", ":/", ":(top,exclude)docs").Run() != nil {
		return commit + " with changes"
	}
	return commit
}

// build makes one program of the tests for all cells. It is in the folder of the tests, where go
// test would run it.
func build(ctx context.Context) (string, error) {
	program, err := filepath.Abs(filepath.Join(folder, "interop.test"))
	if err != nil {
		return "", fmt.Errorf("find the folder of the tests: %w", err)
	}
	cmd := exec.CommandContext(ctx, "go", "test", "-c", "-o", program, "./interop") //nolint:gosec // a path of ours
	cmd.Dir = ".."
	if output, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the interop tests: %w\n%s", err, output)
	}
	return program, nil
}
