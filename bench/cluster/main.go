package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/redlatch/redlatch/bench/internal/figures"
	"github.com/redlatch/redlatch/bench/internal/jvm"
	"github.com/redlatch/redlatch/bench/internal/page"
)

// What is run unless the flags ask for less.
const (
	latencyHolds = 100_000
	latencyTime  = 45 * time.Second // one and a half leases
	frozenHolds  = 3_000
	frozenTime   = 40 * time.Second // a lease has ended by then

	defaultWatchdog = 30 * time.Second
)

// plan is what the command line asks for.
type plan struct {
	holds     int           // of the runs with latency; that with a frozen node has 3 000 at most
	length    time.Duration // of the runs with latency; that with a frozen node takes 40 s at most
	watchdog  time.Duration // lockWatchdogTimeout of both libraries
	runs      []string      // frozen, failover, or a latency
	libraries []string
	write     string // the root of the repository, or empty
	render    string // the folder whose page is written again, or empty
}

func main() {
	p, err := parse(os.Args[1:])
	if err != nil {
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err = run(ctx, p)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench-cluster:", err)
		os.Exit(1)
	}
}

func parse(args []string) (plan, error) {
	var p plan
	var seconds int
	var runs, libraries string
	flags := flag.NewFlagSet("cluster", flag.ContinueOnError)
	flags.IntVar(&p.holds, "holds", latencyHolds, "how many locks are held; the run with a frozen node takes 3000 at most")
	flags.IntVar(&seconds, "seconds", int(latencyTime.Seconds()), "how long they are watched; the run with a frozen node takes 40 at most")
	flags.DurationVar(&p.watchdog, "watchdog", defaultWatchdog, "lockWatchdogTimeout")
	flags.StringVar(&runs, "runs", "frozen,failover,2ms", "what to run: frozen, failover, zone, or a round trip's additional time")
	flags.StringVar(&libraries, "libraries", "redlatch,redisson", "which libraries to measure")
	flags.StringVar(&p.write, "write", "", "write the raw results and their section of the pages into the repository at `root`")
	flags.StringVar(&p.render, "render", "", "measure nothing: write the section from the raw results of the repository at `root`")
	if err := flags.Parse(args); err != nil {
		return p, err
	}
	p.length = time.Duration(seconds) * time.Second
	p.runs, p.libraries = strings.Split(runs, ","), strings.Split(libraries, ",")
	return p, nil
}

// run does one run after the other and prints the table in any case. Its error joins what went
// wrong and which promises were missed.
func run(ctx context.Context, p plan) error {
	if p.render != "" {
		return render(p.render)
	}
	setting := fmt.Sprintf("%s, %s, %d cores, %s", page.Commit(ctx), page.Processor(), runtime.NumCPU(), runtime.Version())
	r := results{Runs: p.runs, Seconds: p.length.Seconds(), Frozen: min(p.length, frozenTime).Seconds(), Watchdog: p.watchdog}
	var redis string
	sheet := figures.New(os.Stdout)
	java := &jvm.Lazy{}
	fmt.Println("#", setting)
	var errs []error
	for _, name := range p.runs {
		if ctx.Err() != nil {
			break
		}
		b := &bench{plan: p, name: name, sheet: sheet, jvm: java}
		if err := b.run(ctx); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
			r.Errors = append(r.Errors, name+": "+err.Error())
		}
		redis = cmp.Or(redis, b.redis)
		r.Setting, r.Figures = setting+", Redis "+cmp.Or(redis, "unknown"), sheet.All()
		if agent := java.Started(); agent != nil {
			r.Setting += fmt.Sprintf(", Java %s, Redisson %s", agent.Java(), agent.Redisson())
		}
		if p.write != "" {
			errs = append(errs, page.Save(filepath.Join(p.write, r.file()), r))
		}
	}
	fmt.Println("#", r.Setting)
	sheet.Table()
	if p.write != "" {
		errs = append(errs, render(p.write))
	}
	return errors.Join(append(errs, java.Close(), context.Cause(ctx))...)
}
