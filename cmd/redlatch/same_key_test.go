//go:build unix

package main

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
)

// A setting must mean the same in each spelling, and beside each other setting. ways_test.go has
// the table of the spellings. Each mix of them goes through all commands.
func TestAllCommandsReachTheSameKeyHoweverTheSettingsAreGiven(t *testing.T) {
	s := newStage(t)
	for i, m := range pairwiseMixes() {
		passed := t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Log(m)
			u := s.prepare(t, m)
			if failing := m.failing(); failing != nil {
				u.isRefused(failing)
				return
			}
			u.runsJobs()
			u.usesTickets()
			u.freesTheLockOfAnother()
			u.leavesOtherDataAlone()
		})
		require.True(t, passed, "the same fault would fail many more mixes")
	}
	require.Empty(t, s.other.CommandStats(t)["hello"], "a command has connected to the wrong server")
}

// isRefused checks that each command fails with the same exit code, and leaves a held lock alone.
func (u *user) isRefused(failing *way) {
	ticket := u.acquiredByAnother()
	lines := []string{
		"run -n -E 0 NAME -- true", "acquire -n -E 0 --lease 1h NAME", "inspect KEY", "unlock --force KEY", "watch --for 1ms KEY", "doctor --for 1ms LOCK",
	}
	if failing != u.ofMap {
		lines = append(lines, "extend --lease 9h "+ticket, "release "+ticket, "run --ticket "+ticket+" -- true", "ls")
	}
	for _, line := range lines {
		require.Empty(u.t, u.types(failing.fails, line), line)
	}
	require.InDelta(u.t, 1, u.leaseLeft().Hours(), 0.5)
}

func (u *user) runsJobs() {
	u.shows(cli.ExitFailed, "inspect KEY")
	u.shows(cli.ExitFailed, "doctor --for 1ms LOCK")
	u.types(cli.ExitNotFound, "run -n NAME -- /no/such/job")
	var during time.Duration
	u.onOutput = func() { during = u.leaseLeft() }
	u.types(7, "run -n NAME -- "+u.job+" 7")
	require.Positive(u.t, during, "the job ran without the lock")
	require.Zero(u.t, u.leaseLeft())

	u.onOutput = func() { u.do("DEL", u.holds) }
	u.types(cli.ExitLost, "run -n NAME -- "+u.job+" 0")
	u.onOutput = nil
	u.do("FLUSHALL") // a semaphore has lost its permit
}

var ticketForm = regexp.MustCompile(`rl1\.[\w-]+`)

func (u *user) usesTickets() {
	ticket := ticketForm.FindString(u.types(0, "acquire -n --lease 1h NAME"))
	require.InDelta(u.t, 1, u.leaseLeft().Hours(), 0.5)
	u.types(0, "extend PREFIX --lease 9h "+ticket) // a ticket has its key, so the flag may be given or not
	require.InDelta(u.t, 9, u.leaseLeft().Hours(), 0.5)
	u.types(0, "release "+ticket)
	require.Zero(u.t, u.leaseLeft())

	next := u.acquiredByAnother()
	for _, line := range []string{"extend --lease 9h " + ticket, "release " + ticket, "run --ticket " + ticket + " -- true"} {
		u.types(cli.ExitLost, line)
	}
	require.InDelta(u.t, 1, u.leaseLeft().Hours(), 0.5)
	u.types(0, "run --ticket "+next+" -- true")
	require.Zero(u.t, u.leaseLeft())
}

var proposedUnlock = regexp.MustCompile(`redlatch (unlock [^"\n]*)`)

func (u *user) freesTheLockOfAnother() {
	u.acquiredByAnother()
	u.types(cli.ExitNotAcquired, "run -n NAME -- true")
	u.types(3, "run -n -E 3 NAME -- true")
	require.Empty(u.t, u.types(cli.ExitNotAcquired, "acquire -n --lease 1h NAME"))
	u.shows(0, "ls")
	require.Contains(u.t, u.types(0, "watch --for 1ms KEY"), "held")
	unlock := "unlock --force KEY"
	if u.isSemaphore() {
		unlock += fmt.Sprintf(" --permit %x", u.do("ZRANGE", u.holds, "0", "0").Texts()[0])
	}
	u.shows(0, unlock)
	require.Zero(u.t, u.leaseLeft())
	u.shows(cli.ExitFailed, unlock)

	u.do("FLUSHALL")
	u.do("HSET", u.key, javaThread, "1")
	u.do("EXPIRE", u.key, "30")
	u.shows(0, "doctor --for 1ms LOCK") // doctor reads the key at least once
	proposal := proposedUnlock.FindStringSubmatch(u.shows(0, "inspect KEY"))
	require.NotNil(u.t, proposal)
	u.executes(0, append(strings.Fields(strings.ReplaceAll(proposal[1], "'", "")), "--force"))
	require.Zero(u.t, u.do("EXISTS", u.key).Int(), proposal[1])
}

func (u *user) leavesOtherDataAlone() {
	u.do("RPUSH", u.key, "data")
	u.types(cli.ExitUnavailable, "run -n NAME -- true")
	u.types(cli.ExitUnavailable, "acquire -n --lease 1h NAME")
	u.types(cli.ExitFailed, "unlock --force KEY")
	require.Equal(u.t, []string{"data"}, u.do("LRANGE", u.key, "0", "-1").Texts())
}
