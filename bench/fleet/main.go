package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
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
	write   string // the folder of the documents, or empty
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
	flags.DurationVar(&p.length, "length", 8*time.Second,
		"how long a fleet of the groups migration and many runs; random runs 1.5 times as long, the others half as long")
	flags.DurationVar(&p.warmUp, "warm-up", 10*time.Second, "how long a new JVM works before it is measured")
	flags.StringVar(&p.cluster, "cluster", "", "use three masters, whose messages are `sharded` (SPUBLISH) or plain (PUBLISH)")
	flags.StringVar(&p.write, "write", "", "write the page, its plot and its data into the `folder`")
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

func (p plan) run(ctx context.Context, out io.Writer) (err error) {
	l := &lab{cluster: p.cluster, warmUp: p.warmUp}
	defer func() { err = errors.Join(err, l.close()) }()
	if err := l.open(ctx); err != nil {
		return err
	}
	results := make(map[string]*result) // a fleet that several cases need runs once
	measure := func(f fleet, length time.Duration) (r *result, err error) {
		if results[f.String()] == nil {
			if results[f.String()], err = l.measure(ctx, f, length); err != nil {
				return nil, fmt.Errorf("%v: %w", f, err)
			}
		}
		return results[f.String()], nil
	}
	var all comparisons
	for _, bc := range p.cases {
		c, length := comparison{benchCase: bc}, lengthOf(bc.group, p.length)
		if !c.alone && c.fleet.has(golang) {
			if c.inJava, err = measure(c.fleet.inJava(), length); err != nil {
				return err
			}
		}
		if c.result, err = measure(c.fleet, length); err != nil {
			return err
		}
		all = append(all, c)
		fmt.Fprintln(out, c.text())
	}
	fmt.Fprintf(out, "%s%s. Waits are in ms. No sections overlapped.\n", all.summary(), l.setting())
	if warning := all.warning(); warning != "" {
		fmt.Fprintln(out, warning)
	}
	if p.write == "" {
		return nil
	}
	return all.write(p, l.setting())
}
