package sim_test

// A timed search meets schedules so rare that an objection is more often a gap in the table of
// excuses than a fault of the library. So the search only prints most objections, and fails if they
// are frequent. failsAtOnce has the exceptions. All other runs fail on each objection.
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

// tolerance says which objections a run only counts.
type tolerance int

const (
	noObjection tolerance = iota
	// untilOverlap is for a replay that must reach an overlap, and show its trace.
	untilOverlap
	// timedSearch also counts an overlap that follows several faults.
	timedSearch
)

// toleranceOfRun takes a run for a replay unless a time limits it.
func toleranceOfRun(t *testing.T) tolerance {
	t.Helper()
	switch {
	case setting(t, "REDLATCH_COUNT_OBJECTIONS", 0) == 0:
		return noObjection
	case setting(t, "REDLATCH_SECONDS", 0) == 0 || setting(t, "REDLATCH_SCHEDULES", 0) > 0:
		return untilOverlap
	default:
		return timedSearch
	}
}

// failsAtOnce says whether a broken rule fails the schedule. The library is mended if one ordinary
// event gives a lock two owners. A rare coincidence of faults gets only a sentence in the manual.
func (s *site) failsAtOnce(r rule) bool {
	switch r {
	case lateNotice, copyCount, rivalWins:
		return true
	case twoOwners:
		return s.tolerates != timedSearch || s.drawnFaults <= 1
	default:
		return s.tolerates == noObjection
	}
}

// A search fails if at least minObjections of its partitions have an objection, and these are more
// than toleratedPerMille. Safe partitions have no objections, and are not counted.
const (
	minObjections     = 3
	toleratedPerMille = 3
)

// The lines that a process prints for the verdict.
const (
	objectionLine = "objection in REDLATCH_SEED=%d REDLATCH_SCHEDULES=1: %s"
	overlapLine   = "overlap in REDLATCH_SEED=%d REDLATCH_SCHEDULES=1 REDLATCH_COUNT_OBJECTIONS=1: %s"
	judgedLine    = "partitions judged: %d"
)

var (
	objectionPattern = regexp.MustCompile(`(objection|overlap) in REDLATCH_SEED=.*`)
	judgedPattern    = regexp.MustCompile(`partitions judged: (\d+)`)
)

// countedLine returns the line by which a partition counts towards the threshold, or "". Each
// partition counts once, so an overlap takes the place of the other objections.
func (s *site) countedLine(seed uint64) string {
	switch {
	case s.firstOverlap != "":
		return fmt.Sprintf(overlapLine, seed, s.firstOverlap)
	case s.firstObjection != "":
		return fmt.Sprintf(objectionLine, seed, s.firstObjection)
	default:
		return ""
	}
}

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
	overlap := (&site{firstObjection: string(missingCopy), firstOverlap: string(twoOwners)}).countedLine(7) + "\n"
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
		"TwoOverlaps":           {overlap + overlap + process(0, 2), false},
		"OverlapsAtTheLimit":    {overlap + overlap + overlap + process(0, 1000), false},
		"OverlapsAboveTheLimit": {overlap + overlap + overlap + process(0, 999), true},
		"OverlapAndObjections":  {overlap + process(2, 999), true},
		"NothingWasJudged":      {"PASS\n", true},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			err := judgeSearch(&out, c.log)
			require.Equal(t, c.fails, err != nil, "%v", err)
			require.Equal(t, strings.Count(c.log, "SEED=7"), strings.Count(out.String(), "SEED=7"), "printed seeds")
			require.Equal(t, strings.Count(c.log, overlap), strings.Count(out.String(), "overlap in REDLATCH_SEED=7"), "printed overlaps")
		})
	}
}

func TestOnlyATimedSearchCountsOverlaps(t *testing.T) {
	for name, c := range map[string]struct {
		counts, seconds, schedules string
		want                       tolerance
	}{
		"PlainTest":            {"", "", "", noObjection},
		"ReplayedSeed":         {"", "", "1", noObjection},
		"TimedPlainTest":       {"", "60", "", noObjection},
		"ReplayUntilAnOverlap": {"1", "", "1", untilOverlap},
		"ReplayWithATime":      {"1", "60", "1", untilOverlap},
		"UsualSeeds":           {"1", "", "", untilOverlap},
		"TimedSearch":          {"1", "60", "", timedSearch},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("REDLATCH_COUNT_OBJECTIONS", c.counts)
			t.Setenv("REDLATCH_SECONDS", c.seconds)
			t.Setenv("REDLATCH_SCHEDULES", c.schedules)
			require.Equal(t, c.want, toleranceOfRun(t))
		})
	}
}

// drawn makes a step count as a drawn fault.
func drawn(step func(*site)) func(*site) {
	return func(s *site) { s.planFault(tick, step) }
}

func ruleOf(objections ...string) rule {
	name, _, _ := strings.Cut(strings.Join(objections, ""), ":")
	return rule(name)
}

func TestSearchWithOneFault_FailsAtOnceOnlyOnAnOverlapOrTheCopyCount(t *testing.T) {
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
			s, o := knownPartition{c.name, c.shape, c.fault}.play(t, func(s *site) { s.tolerates, s.drawnFaults = timedSearch, 1 })
			require.Equal(t, c.counted, ruleOf(s.firstObjection))
			require.Equal(t, c.fatal, ruleOf(o.faults...))
			require.Empty(t, s.firstOverlap)
		})
	}
}

func TestSearchCountsAnOverlapOnlyAfterSeveralFaults(t *testing.T) {
	loseLock := steps(forgeGrant, after(0.5, deleteForgedLock), after(1, endForgeryBeforeTheNextTick))
	wrongWrite := steps(drawn(steps(promoteReplica, crownReplica)), after(1.5, steps(forgeGrant, endForgeryBeforeTheNextTick)))
	stopMaster := func(s *site) { s.restart(s.master, comeback{after: forGood}) }
	loseLockAtNewMaster := steps(func(s *site) { s.forge(s.master, true) }, after(0.5, deleteForgedLock), after(1, endForgeryBeforeTheNextTick))
	harmless := drawn(func(*site) {})
	twoFaults := steps(harmless, after(0.2, harmless))
	laterFault := func(s *site) { s.planFault(2500*time.Millisecond, restartMaster) }
	short, electing := sentinels.during(3), sentinels.withReplicas(2).during(9)
	electing.downAfter = 2 * time.Second
	for _, c := range []struct {
		name      string
		tolerates tolerance
		shape     shape
		fault     func(*site)
		failovers int
		fatal     rule // "": the overlap is counted
	}{
		{"NoFault", timedSearch, short, loseLock, 0, twoOwners},
		{"OneFault", timedSearch, short, steps(harmless, after(1, loseLock)), 0, twoOwners},
		{"OneFaultAndItsFailover", timedSearch, electing, steps(drawn(stopMaster), after(7, loseLockAtNewMaster)), 1, twoOwners},
		{"SecondFaultComesLater", timedSearch, short, steps(harmless, after(1, loseLock), laterFault), 0, twoOwners},
		{"WrongWriteAfterOneFault", timedSearch, listed.during(3), wrongWrite, 1, twoOwners},

		{"TwoFaults", timedSearch, short, steps(twoFaults, after(1, loseLock)), 0, ""},
		{"OneFaultAndADrawnFailover", timedSearch, electing, steps(harmless, after(1, drawn(failOver)), after(8, loseLockAtNewMaster)), 1, ""},
		{"WrongWriteAfterTwoFaults", timedSearch, listed.during(3), steps(harmless, wrongWrite), 1, ""},

		{"ReplayedSeed", noObjection, short, steps(twoFaults, after(1, loseLock)), 0, twoOwners},
		{"ReplayUntilAnOverlap", untilOverlap, listed.during(3), steps(harmless, wrongWrite), 1, twoOwners},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, o := knownPartition{c.name, c.shape, c.fault}.play(t, func(s *site) { s.tolerates = c.tolerates })
			require.Equal(t, c.failovers, s.epoch)
			require.Equal(t, c.fatal, ruleOf(o.faults...))
			if c.fatal == "" {
				require.Regexp(t, "^overlap in REDLATCH_SEED=7 .*: two owners: .*forged", s.countedLine(7))
			} else {
				require.Empty(t, s.firstOverlap)
			}
		})
	}
}

func TestSearchWithSeveralFaults_KeepsItsStrictRules(t *testing.T) {
	loseLock := steps(forgeGrant, after(0.5, deleteForgedLock))
	for _, n := range []neighbour{
		{"ExcusedOverlapThatLasts", lateNotice, cluster.unchecked(), steps(unlinkReplica, forgeGrant, after(0.2, failOver))},
		{"CountedOverlapThatLasts", lateNotice, sentinels, loseLock},
		{"TooFewCopies", copyCount, sentinels.demanding(1), steps(slowReplica, forgeGrant)},
		{"SafePartition", rivalWins, sentinels.madeSafe(), loseLock},
	} {
		t.Run(n.name, func(t *testing.T) {
			_, o := knownPartition{n.name, n.shape, n.fault}.play(t, func(s *site) { s.tolerates, s.drawnFaults = timedSearch, 4 })
			require.Equal(t, n.breaks, ruleOf(o.faults...))
		})
	}
}

// A seed draws the number of its faults before a client runs, so no change of the library moves it.
func TestDrawnFaultsAndTheDrawnFailoverAreCounted(t *testing.T) {
	for _, c := range []struct {
		name   string
		seed   uint64
		faults int
	}{
		{"OneFault", 7, 1},
		{"OneFaultAndAFailover", 5, 2},
		{"TwoFaultsThatCauseFailovers", 16, 2},
		{"ThreeFaultsAndAFailover", 4799398600365, 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			var s *site
			runSeed(t, c.seed, func(seed uint64) (o outcome) {
				s, o = playRandomPartition(seed, timedSearch)
				return o
			})
			require.Equal(t, c.faults, s.drawnFaults)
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
