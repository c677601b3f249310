package sim_test

// A timed search meets schedules so rare that an objection is more often a gap in the table of
// excuses than a fault of the library. So the search only prints an objection that has given no
// lock two owners, and fails if such objections are frequent. All other runs fail on each
// objection.
//
// scripts/simulate.sh runs several processes with REDLATCH_COUNT_OBJECTIONS=1. It then passes their
// joint output to one more process, in the file REDLATCH_SEARCH_LOG, for the verdict.

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A search fails if at least minObjections of its partitions have an objection, and these are more
// than toleratedPerMille. Safe partitions have no objections, and are not counted.
const (
	minObjections     = 3
	toleratedPerMille = 3
)

// The lines that a process prints for the verdict.
const (
	objectionLine = "objection in REDLATCH_SEED=%d REDLATCH_SCHEDULES=1: %s"
	judgedLine    = "partitions judged: %d"
)

var (
	objectionPattern = regexp.MustCompile(`objection in REDLATCH_SEED=.*`)
	judgedPattern    = regexp.MustCompile(`partitions judged: (\d+)`)
)

// judgeSearch prints the objections in the log of a whole search, and returns an error if they are
// too many.
func judgeSearch(out io.Writer, log string) error {
	partitions := 0
	for _, match := range judgedPattern.FindAllStringSubmatch(log, -1) {
		n, err := strconv.Atoi(match[1])
		if err != nil {
			return err
		}
		partitions += n
	}
	objections := objectionPattern.FindAllString(log, -1)
	for _, line := range objections {
		fmt.Fprintln(out, "simulate: to repeat the", line)
	}
	fmt.Fprintf(out, "simulate: objections in %d of %d partitions\n", len(objections), partitions)
	switch {
	case partitions == 0:
		return errors.New("the search has judged no partition")
	case len(objections) >= minObjections && 1000*len(objections) > toleratedPerMille*partitions:
		return fmt.Errorf("that is at least %d, and over %g %%", minObjections, toleratedPerMille/10.0)
	}
	return nil
}

// printVerdict returns the exit status of the search whose log is in a file.
func printVerdict(path string) int {
	log, err := os.ReadFile(path)
	if err == nil {
		err = judgeSearch(os.Stdout, string(log))
	}
	if err != nil {
		fmt.Println("simulate: FAIL:", err)
		return 1
	}
	return 0
}

func TestVerdictCountsOverTheWholeSearch(t *testing.T) {
	process := func(objections, partitions int) string {
		return strings.Repeat(fmt.Sprintf(objectionLine+"\n", 7, locksStop), objections) + fmt.Sprintf(judgedLine+"\n", partitions)
	}
	for name, c := range map[string]struct {
		log   string
		fails bool
	}{
		"None":                  {process(0, 1), false},
		"TwoInAShortSearch":     {process(2, 2), false},
		"ThreeAtTheLimit":       {process(3, 1000), false},
		"ThreeAboveTheLimit":    {process(3, 999), true},
		"ManyAtTheLimit":        {process(30, 10_000), false},
		"ManyAboveTheLimit":     {process(31, 10_000), true},
		"TooManyOnlyTogether":   {process(2, 400) + process(1, 400), true},
		"TooManyInOneOfSeveral": {process(3, 500) + process(0, 500), false},
		"NothingWasJudged":      {"PASS\n", true},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			err := judgeSearch(&out, c.log)
			require.Equal(t, c.fails, err != nil, "%v", err)
			require.Equal(t, strings.Count(c.log, "SEED=7"), strings.Count(out.String(), "SEED=7"), "printed seeds")
		})
	}
}

func TestSearchFailsAtOnceOnlyOnAnOverlapOrTheCopyCount(t *testing.T) {
	forgeUnconfirmed := steps(slowReplica, forgeGrant)
	overlap := steps(promoteReplica, after(1.5, forgeGrant), after(2, crownReplica))
	strand := func(s *site) { s.cutOff(silently, forGood, s.master, s.services[0]) }
	delayReplica := func(s *site) { s.members[1].detour = 2 * time.Second }
	prolonged := steps(unlinkReplica, forgeRenewal, after(0.5, strand), after(9, renewForgery), after(13, renewForgery))
	renewed := steps(delayReplica, forgeGrant, after(0.3, unlinkReplica), after(2.5, renewForgery), after(2.9, strand))
	brief := steps(promoteReplica, crownReplica, after(1.5, steps(forgeGrant, endForgeryBeforeTheNextTick)))
	emptyReplica := func(s *site) { s.restart(s.members[1], comeback{after: tick, empty: true}) }
	emptied := steps(forgeGrant, after(0.5, steps(unlinkReplica, emptyReplica)), after(1, strand),
		after(2, steps(promoteReplica, crownReplica)), after(15, renewForgery))
	quickSentinels := sentinels.during(16)
	quickSentinels.downAfter = 2 * time.Second
	for _, c := range []struct {
		name           string
		shape          shape
		fault          func(*site)
		counted, fatal rule
	}{
		{"Stall", sentinels, stopLocking, locksStop, ""},
		{"WrongWrite", sentinels, forgeUnconfirmed, missingCopy, ""},
		{"ExcusedOverlap", listed.unchecked(), overlap, "", ""},
		{"OverlapByAWrongWrite", listed, overlap, knownFailover, twoOwners},
		{"OverlapThatWrongRenewalsProlong", quickSentinels, prolonged, possiblePromotion, twoOwners},
		{"OverlapByARenewedWrongGrant", quickSentinels, renewed, missingCopy, twoOwners},
		{"OverlapBetweenTwoTicks", listed, brief, knownFailover, twoOwners},
		{"OverlapByAWrongRenewalAfterARestart", sentinels.during(30), emptied, possiblePromotion, twoOwners},
		{"OverlapAfterAnObjection", sentinels, steps(stopLocking, forgeGrant, after(5, deleteForgedLock)), locksStop, twoOwners},
		{"OverlapThatLasts", cluster.unchecked(), steps(unlinkReplica, forgeGrant, after(0.2, failOver)), "", lateNotice},
		{"TooFewCopies", sentinels.demanding(1), forgeUnconfirmed, missingCopy, copyCount},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, o := knownPartition{c.name, c.shape, c.fault}.play(t, func(s *site) { s.countsObjections = true })
			counted, _, _ := strings.Cut(s.firstObjection, ":")
			fatal, _, _ := strings.Cut(strings.Join(o.faults, ""), ":")
			require.Equal(t, c.counted, rule(counted))
			require.Equal(t, c.fatal, rule(fatal))
		})
	}
}

// renewForgery renews the forged hold at the first master, in its client's name.
func renewForgery(s *site) {
	master := s.members[0]
	_, _ = master.server.Do("PEXPIRE", s.forgery, milliseconds(probeLease))
	var forged *trusted
	s.locked(func() {
		forged = s.holds[slices.IndexFunc(s.holds, func(t *trusted) bool { return t.key == s.forgery })]
		forged.writeAt(master)
	})
	s.after(farAway+tick/10, func() {
		s.locked(func() { forged.forged = forged.written.Add(probeLease - time.Second) })
	})
}

func endForgeryBeforeTheNextTick(s *site) {
	s.after(farAway+3*tick/10, func() {
		s.locked(func() {
			for _, t := range s.holds {
				t.over = t.over || t.key == s.forgery
			}
		})
	})
}
