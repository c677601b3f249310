package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/doctor"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// compare finds out whether the Java services mean the same lock.
func (f *doctorFlags) compare(ctx context.Context, std stdio) error {
	switch {
	case f.length <= 0:
		return usagef("--for is %v; give a time above 0, such as 30s", f.length)
	case f.flags.Changed("kind") && !f.flags.Changed("map"):
		return usagef("--kind needs --map NAME; without it, all kinds have the same key")
	}
	ctx, finish := interruptible(ctx)
	defer finish()
	servers, key, err := f.openMapped(ctx, std, &f.view, f.lock)
	if err != nil {
		return err
	}
	defer servers.Close()
	if _, interactive := terminal(std.err); interactive {
		std.say(fmt.Sprintf("looking for up to %v; make a Java service lock %s now", f.length, printable.Text(f.lock)))
	}
	notes, verdict, failure := doctor.Compare(ctx, servers, f.wanted(f.lock, key), f.length)
	if sig := finish(); sig != nil {
		return exit(sig.code(), errors.New("interrupted; there is no answer"))
	}
	if failure != nil {
		return exit(exitUnavailable, failure)
	}
	for _, note := range notes {
		if err := f.print(std.out, note); err != nil {
			return err
		}
	}
	if f.asJSON {
		err = printLine(std.out, verdict)
	} else {
		err = f.print(std.out, verdict.Finding)
	}
	if code := map[doctor.Result]int{doctor.NotSeen: exitFailed, doctor.Different: exitFaulty}[verdict.Result]; err == nil && code != 0 {
		return &exitError{code: code} // the output says why
	}
	return err
}
