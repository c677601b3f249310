package main

import (
	"time"

	"github.com/spf13/pflag"

	"github.com/redlatch/redlatch/config"
)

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
		return usagef("--clock-tokens needs --kind fenced, or a ticket of that kind; other locks have no tokens")
	case f.tokenIdleAfter != 0 && !f.clockTokens:
		return usagef("--token-idle-after needs --clock-tokens, because counted tokens would begin at 1 again")
	}
	cfg.ClockTokens, cfg.TokenIdleAfter, cfg.RestartDelay = f.clockTokens, f.tokenIdleAfter, f.restartDelay
	return nil
}
