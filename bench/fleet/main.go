package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

// plan is what the command line asks for.
type plan struct {
	cases   []benchCase
	length  time.Duration
	warmUp  time.Duration
	cluster string
	write   string // the root of the repository, or empty
	render  string // the folder whose page is written again, or empty
}

func main() {
	serveIfAsked()
	p, err := parse(os.Args[1:], os.Stderr)
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err != nil {
		os.Exit(2)
	}
	// A proxy sleeps in the kernel, and keeps one of Go's processors meanwhile.
	runtime.GOMAXPROCS(max(32, runtime.NumCPU()))
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err = p.run(ctx, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "fleet:", err)
		os.Exit(1)
	}
}

// serveIfAsked does not return in a process that was started as a service.
func serveIfAsked() {
	if os.Getenv(serviceEnv) == "" {
		return
	}
	if err := serve(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "service in Go:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func parse(args []string, stderr io.Writer) (p plan, err error) { //nolint:gocyclo // one check for each flag
	flags := flag.NewFlagSet("fleet [flags] [language:kind:callers[:pause[:round trip]] … [listener]]", flag.ContinueOnError)
	flags.SetOutput(stderr)
	words := flags.String("cases", "", "only cases with one of these words in their titles, such as migration,spin; "+
		"the groups are "+strings.Join(groups, ", "))
	flags.DurationVar(&p.length, "length", 7*time.Second,
		"how long a fleet of the groups migration and many runs; random and distant run 1.5 times as long, the others half as long")
	flags.DurationVar(&p.warmUp, "warm-up", 10*time.Second, "how long a new JVM works before it is measured")
	flags.StringVar(&p.cluster, "cluster", "", "use three masters, whose messages are `sharded` (SPUBLISH) or plain (PUBLISH)")
	flags.StringVar(&p.write, "write", "", "write the raw results, their section of the pages and its plot into the repository at `root`")
	flags.StringVar(&p.render, "render", "", "measure nothing: write the section and the plot from the raw results of the repository at `root`")
	work := flags.Duration("work", usualWork, "the length of a section, for a fleet in the arguments")
	roundTrip := flags.Duration("round-trip", usualRoundTrip, "for a fleet in the arguments; 0 adds no delay")
	alone := flags.Bool("alone", false, "do not run the fleet in the arguments all in Java, too")
	if err := flags.Parse(args); err != nil {
		return p, err
	}
	forFleet := false
	flags.Visit(func(f *flag.Flag) {
		forFleet = forFleet || slices.Contains([]string{"work", "round-trip", "alone"}, f.Name)
	})
	switch {
	case p.length < 10*time.Millisecond || p.warmUp < 0 || *work < 0 || *roundTrip < 0:
		err = errors.New("-length is at least 10ms, and no time is negative")
	case p.cluster != "" && p.cluster != sharded && p.cluster != "plain":
		err = fmt.Errorf("-cluster is sharded or plain, not %q", p.cluster)
	case p.render != "" && (p.write+*words != "" || flags.NArg() > 0):
		err = errors.New("-render measures nothing, so it takes no -write, -cases or fleet")
	case flags.NArg() == 0 && forFleet:
		err = errors.New("-work, -round-trip and -alone are for a fleet in the arguments, such as go:plain:4 java:plain:4")
	case flags.NArg() == 0:
		p.cases, err = choose(*words)
	case *words != "":
		err = errors.New("give either -cases or a fleet")
	default:
		p.cases = []benchCase{{group: argumentsGroup, name: "of the arguments", alone: *alone}}
		p.cases[0].fleet, err = parseFleet(*work, *roundTrip, flags.Args())
	}
	if err == nil && p.write != "" && !slices.ContainsFunc(p.cases, func(c benchCase) bool { return c.group == groups[0] }) {
		err = errors.New("-write needs the cases of the migration, for the plot")
	}
	if err != nil {
		fmt.Fprintln(stderr, err)
	}
	return p, err
}

// run measures all cases, also after one has failed.
func (p plan) run(ctx context.Context, out io.Writer) (err error) {
	if p.render != "" {
		return render(p.render, p.cluster)
	}
	l := &lab{cluster: p.cluster, warmUp: p.warmUp}
	defer func() { err = errors.Join(err, l.close()) }()
	if err := l.open(ctx); err != nil {
		return err
	}
	var all comparisons
	var errs []error
	results, failed := make(map[string]*result), make(map[string]string)
	for _, bc := range p.cases {
		if ctx.Err() != nil {
			break
		}
		if c, err := l.compare(ctx, bc, lengthOf(bc.group, p.length), results); err != nil {
			fmt.Fprintf(out, "### %s\n\nFAILED: %v\n\n", bc.title(), err)
			failed[bc.title()], errs = err.Error(), append(errs, fmt.Errorf("%s: %w", bc.title(), err))
			l.dismiss() // they may be dead, or still at work
		} else {
			all = append(all, c)
			fmt.Fprintln(out, c.text())
		}
		if p.write != "" {
			name := filepath.Join(p.write, "docs", "benchmarks", sectionName(p.cluster))
			errs = append(errs, all.save(name, method{l.setting(), p.length, all.warning(), failed}))
		}
	}
	fmt.Fprintf(out, "%s%s. Waits are in ms. %d cases failed.\n%s\n", all.summary(), l.setting(), len(failed), all.warning())
	if p.write != "" {
		errs = append(errs, render(p.write, p.cluster))
	}
	return errors.Join(append(errs, context.Cause(ctx))...)
}

// compare runs a case. results has the fleets that have run, since several cases need the same.
func (l *lab) compare(ctx context.Context, bc benchCase, length time.Duration, results map[string]*result) (c comparison, err error) {
	measure := func(f fleet) (*result, error) {
		if results[f.String()] == nil {
			r, err := l.measure(ctx, f, length)
			if err != nil {
				return nil, fmt.Errorf("%v: %w", f, err)
			}
			results[f.String()] = r
		}
		return results[f.String()], nil
	}
	c.benchCase = bc
	if !c.alone && c.fleet.has(golang) {
		c.inJava, err = measure(c.fleet.inJava())
		if err != nil {
			return c, err
		}
	}
	c.result, err = measure(c.fleet)
	return c, err
}
