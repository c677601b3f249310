package main

import (
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/connect"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/target"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/ticket"
)

// takeFlags say which lock run and acquire take, and how they wait for it.
type takeFlags struct {
	connect.Flags
	target.MapFlags
	dataLoss                dataLossFlags
	wait, outage, watchdog  time.Duration
	kindName, label, note   string
	noWait, verbose, resize bool
	permits                 int // of the semaphore in all; 0: it is a lock
	conflict                int // the exit code if the lock is not acquired
	kind                    target.Kind
	ticket                  *ticket.Ticket // that has the lock already; nil: it must be acquired
	typedFlags              string         // for proposed commands
}

func (f *takeFlags) register(cmd *cobra.Command, kinds string) {
	f.Flags.Register(cmd, connect.ServerUsage)
	f.RegisterMap(cmd)
	f.RegisterNames(cmd)
	flags := cmd.Flags()
	f.dataLoss.register(flags)
	flags.DurationVar(&f.wait, "wait", noWaitLimit, "how long to wait for the lock (then exit code 75), and for a server that is not there yet (then 69); 0 means one attempt (default: no limit for the lock, but the server must be there)")
	flags.DurationVar(&f.outage, "outage", 0, "go on waiting for the lock while the server fails, for up to this time at each outage (default: some seconds; then exit code 69)")
	flags.BoolVarP(&f.noWait, "no-wait", "n", false, "do not wait for the lock, as --wait 0")
	flags.IntVarP(&f.conflict, "conflict-exit-code", "E", cli.ExitNotAcquired, "the exit `code` if the lock was not acquired in time")
	flags.StringVar(&f.kindName, "kind", "plain", "`kind` of lock: "+kinds)
	flags.IntVar(&f.permits, "permits", 0, "take one permit of a semaphore that has `N` in all, instead of a lock")
	flags.BoolVar(&f.resize, "resize", false, "if the semaphore has another total than --permits, change it for all its users")
	flags.StringVar(&f.note, "note", "", "a `text` of up to 1 KiB that is stored with the hold, for inspect and for programs")
	flags.Lookup("wait").DefValue = "0s" // the help does not show a default of zero
	cmd.MarkFlagsMutuallyExclusive("wait", "no-wait")
	cli.CompleteFlag(cmd, "kind", strings.Split(kinds, ", ")...)
}

// complete checks the flags, and sets what follows from them.
func (f *takeFlags) complete() (err error) {
	if f.kind, err = target.KindNamed(f.kindName); err != nil {
		return err
	}
	if f.noWait {
		f.wait = 0
	}
	switch {
	case f.conflict < 0 || f.conflict > 255:
		return cli.Usagef("--conflict-exit-code is %d; allowed is 0 to 255", f.conflict)
	case f.wait < 0 && f.wait != noWaitLimit:
		return cli.Usagef("--wait is %v; use 0 for one attempt, or leave it out to wait without limit", f.wait)
	case len(f.note) > redlatch.MaxNoteLength:
		return cli.Usagef("--note has %d bytes; allowed are %d", len(f.note), redlatch.MaxNoteLength)
	case f.outage < 0:
		return cli.Usagef("--outage is %v; give a time such as 5m, or leave it out", f.outage)
	case f.outage > 0 && f.wait == 0:
		return cli.Usagef("--outage is a part of the wait for the lock, so it has no effect with -n or --wait 0; leave one of them out")
	}
	return f.completePermits()
}

// completePermits checks --permits, and makes it the kind.
func (f *takeFlags) completePermits() error {
	switch wanted := f.Changed("permits"); {
	case !wanted && f.resize:
		return cli.Usagef("--resize needs --permits N")
	case !wanted:
		return nil
	case f.permits < 1 || f.permits > math.MaxInt32:
		return cli.Usagef("--permits is %d; allowed is 1 to %d", f.permits, math.MaxInt32)
	case f.Changed("kind"):
		return cli.Usagef("--permits takes a permit of a semaphore, and --kind a lock; use one of them")
	}
	f.kindName = ticket.Permits
	return nil
}

// completeConfig adds the flags for lost data to cfg, and checks the result.
func (f *takeFlags) completeConfig(cfg *config.Config) error {
	if err := f.dataLoss.apply(cfg, f.kindName); err != nil {
		return err
	}
	return f.Validate(*cfg)
}

// dataLossFlags are the settings of run and acquire that protect work when Redis loses data.
type dataLossFlags struct {
	clockTokens                  bool
	tokenIdleAfter, restartDelay time.Duration
}

func (f *dataLossFlags) register(flags *pflag.FlagSet) {
	flags.BoolVar(&f.clockTokens, "clock-tokens", false,
		"draw the token of --kind fenced from the server's clock, so that tokens grow also when Redis loses data; they need 64 bits")
	flags.DurationVar(&f.tokenIdleAfter, "token-idle-after", 0,
		"let the counter of --clock-tokens expire this long after its last token; safe only if all users of the lock have clock tokens")
	flags.DurationVar(&f.restartDelay, "restart-delay", 0,
		"take no lock or permit on a server that has run for less than this time; choose at least the longest lease")
}

// apply sets the flags in cfg, for a lock of that kind. The caller must check the ranges.
func (f *dataLossFlags) apply(cfg *config.Config, kind string) error {
	switch {
	case f.clockTokens && kind != "fenced":
		return cli.Usagef("--clock-tokens needs --kind fenced, or a ticket of that kind; other locks have no tokens")
	case f.tokenIdleAfter != 0 && !f.clockTokens:
		return cli.Usagef("--token-idle-after needs --clock-tokens, because counted tokens would begin at 1 again")
	}
	cfg.ClockTokens, cfg.TokenIdleAfter, cfg.RestartDelay = f.clockTokens, f.tokenIdleAfter, f.restartDelay
	return nil
}

// leaseFits says whether a lease is long enough to stop a command. 0 means that the flag is not
// set.
func leaseFits(d time.Duration) bool { return d == 0 || d >= shortestLease && d <= config.MaxLease }
