package main

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/connect"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/demo"
)

const (
	demoLock       = "order:1001"
	demoLockShared = "redlatch-demo:order:1001" // for the user's server, where demoLock may be a real lock
	longestLease   = time.Second
)

type demoFlags struct {
	connect.Flags
	options       demo.Options
	kind          string
	plain, asJSON bool
}

func newDemo(std cli.Stdio) *cobra.Command {
	var f demoFlags
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Show workers competing for a lock",
		Long: `demo runs several workers that share one lock, and shows live who holds it and
who is waiting. Each worker has its own client, as if it were a separate process.
In each critical section, a worker reads a number from Redis, waits a while, and
writes it back incremented by one, which is only safe under a lock. One worker
crashes while holding the lock, and the others take over when its lease expires.
At the end, the number must equal the number of sections. The exit code shows
whether the lock worked.

Without --redis or --config, demo starts its own server: an embedded one, or a
real redis-server with --java. Press Ctrl-C to end the demo early.

With --kind read-write, two out of three sections are reads. On your own servers,
the user needs access to the keys redlatch-demo:*. --java takes only the servers
and credentials from --config, and does not support a natMapper or --tls-ca.

In a terminal, demo draws a timeline; NO_COLOR turns its colours off. With
--plain, in a pipe or with TERM=dumb, it prints a line for each event. With
--json, each line is an object. The start event comes first and the verdict last.
The other events include atMs and worker, and appear in the order observed.

  waiting    section, counted per worker; with read-write, always its mode too
  acquired   section, tookMs: how long the worker waited
  released   section, tookMs: how long it held the lock; just before the release
  crashed    section, tookMs: how long the lock stays valid
  lost       section, tookMs: how long it held the lock; detail
  overlap    section, detail: who else was inside
  failed     detail
  restarted, left
  verdict    ok, problems, sections, reads, readersAtOnce, overlaps, lost, crash,
             workers, tookMs; counter: the number in Redis; handOff (count,
             p50Ms, p99Ms): the time from a release until the next waiter has the
             lock; on the embedded server, this says little about a real one`,
		Example: "  redlatch demo\n  redlatch demo --workers 8 --for 10s\n  redlatch demo --kind read-write\n  redlatch demo --java\n  redlatch demo --redis redis://127.0.0.1:6379\n  redlatch demo --json | jq 'select(.event == \"verdict\")'",
		Args:    cli.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context(), std) },
	}
	f.Register(cmd, "`URL` of the server (default: an embedded server; $"+cli.EnvRedis+" has no effect)")
	o := &f.options
	cmd.Flags().IntVar(&o.Workers, "workers", 0, "`number` of Go workers (default: 4, or 2 with --java)")
	cmd.Flags().DurationVar(&o.For, "for", 5*time.Second, "how long the workers run")
	cmd.Flags().DurationVar(&o.Hold, "hold", 80*time.Millisecond, "how long a section takes, on average")
	cmd.Flags().DurationVar(&o.Lease, "lease", 0, "how long a crashed worker's lock stays held (default: a fifth of --for, at most 1s)")
	cmd.Flags().BoolVar(&o.Crash, "crash", true, "let one worker crash while holding the lock")
	cmd.Flags().BoolVar(&o.Java, "java", false, "add a worker that runs real Redisson in a JVM (requires JDK 17 and Maven)")
	cmd.Flags().StringVar(&f.kind, "kind", "plain", "`kind` of lock: "+demo.KindNames())
	cmd.Flags().StringVar(&o.Name, "name", "", "`name` of the lock (default "+demoLock+", or "+demoLockShared+" with --redis or --config)")
	cmd.Flags().BoolVar(&f.plain, "plain", false, "print a line for each event (default if the output is not a terminal)")
	cmd.Flags().BoolVar(&f.asJSON, "json", false, "print a JSON object for each event and for the verdict")
	cmd.MarkFlagsMutuallyExclusive("plain", "json")
	return cmd
}

// complete fills in f.options from the flags and the defaults.
func (f *demoFlags) complete(std cli.Stdio) error {
	o := &f.options
	var err error
	o.Kind, err = demo.KindNamed(f.kind)
	if err != nil {
		return cli.Usagef("--kind: %w", err)
	}
	if o.Name == "" {
		o.Name = demoLock
		if f.NamesServer() {
			o.Name = demoLockShared
		}
	}
	if o.Workers == 0 {
		o.Workers = 4
		if o.Java {
			o.Workers = 2 // with more, the JVM would rarely get the lock
		}
	}
	if o.Lease == 0 {
		o.Lease = min(max(o.For/5, demo.MinLease), longestLease)
	}
	if f.NamesServer() {
		o.Servers, err = f.Config(std.Say)
		if err != nil {
			return err
		}
	} else if flags := f.Typed(); flags != "" {
		return cli.Usagef("no server was given for %s; specify one with --redis", flags)
	}
	o.Progress = std.Say
	return cli.Exit(cli.ExitUsage, o.Check())
}

func (f *demoFlags) run(ctx context.Context, std cli.Stdio) error {
	if err := f.complete(std); err != nil {
		return err
	}
	cli.SurviveSIGPIPE() // the demo must get to delete its keys
	ctx, finish := cli.Interruptible(ctx)
	viewer, restore := f.viewer(std.Out)
	verdict, err := demo.Run(ctx, f.options, viewer)
	restore()
	sig := finish()
	switch {
	case err != nil && sig != nil:
		return cli.Exit(sig.ExitCode(), errors.New("interrupted before reaching a verdict"))
	case err != nil:
		return cli.Exit(cli.ExitUnavailable, err)
	case !verdict.OK():
		return &cli.ExitError{Code: cli.ExitFailed} // the output says why
	case sig != nil:
		return &cli.ExitError{Code: sig.ExitCode()}
	}
	return nil
}

// viewer returns the viewer that suits the flags and the output: JSON, plain lines or a live
// screen. Call restore to reset the terminal, even after a failure.
func (f *demoFlags) viewer(out io.Writer) (v demo.Viewer, restore func()) {
	file, interactive := cli.Terminal(out)
	switch {
	case f.asJSON:
		return demo.NewJSON(out), func() {}
	case f.plain || !interactive || os.Getenv("TERM") == "dumb":
		return demo.NewLines(out), func() {}
	}
	screen := demo.NewScreen(file, func() (width, height int) {
		width, height, err := term.GetSize(int(file.Fd()))
		if err != nil {
			return 0, 0
		}
		return width, height
	}, styleOf(os.Getenv))
	return screen, screen.Close
}

// styleOf returns the terminal's style, based on environment variables. NO_COLOR turns colours off
// (see no-color.org), and a locale without UTF-8 means ASCII only.
func styleOf(getenv func(string) string) demo.Style {
	s := demo.Style{Colour: getenv("NO_COLOR") == "", Unicode: true}
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if locale := getenv(name); locale != "" {
			lower := strings.ToLower(locale)
			s.Unicode = strings.Contains(lower, "utf-8") || strings.Contains(lower, "utf8")
			break
		}
	}
	return s
}
