package lease_test

import (
	"flag"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/lease"
)

// server is one read/write lock in Redis, as the scripts of the catalog change it. Zero times are
// keys that do not exist.
type server struct {
	now    clock.Instant
	counts [2]int          // of the owner under test, by mode
	hash   clock.Instant   // end of the lock's hash
	marker clock.Instant   // end of the marker of the owner's read holds
	others []clock.Instant // ends of the markers of other readers
}

// pass lets time pass.
func (s *server) pass(d time.Duration) {
	s.now = s.now.Add(d)
	if s.hash <= s.now {
		s.counts, s.others, s.hash = [2]int{}, nil, 0
	}
}

func (s *server) free() bool { return s.hash == 0 }

// set runs read_acquire, read_set, read_release, write_acquire, write_set or write_release.
func (s *server) set(m lease.HoldMode, count int, ttl time.Duration) (took bool) {
	end := s.now.Add(ttl)
	entered := s.counts[m] > 0
	switch {
	case !entered && count != 1: // the others do nothing for an owner that the server does not know
		return false
	case !entered && !s.free() && s.counts[lease.Exclusive] == 0 && m == lease.Exclusive: // readers are inside
		return false
	}
	released := count < s.counts[m]
	s.counts[m] = count
	writing := s.counts[lease.Exclusive] > 0
	switch {
	case s.counts == [2]int{} && len(s.others) == 0:
		s.hash = 0
	case m == lease.Exclusive && count > 0:
		s.hash = max(end, s.marker)
	case m == lease.Exclusive: // the read holds are left
	case count == 0:
		s.marker = 0
		s.trim()
	default:
		s.marker = end
		alone := !writing && len(s.others) == 0
		if alone || end > s.hash {
			s.hash = end
		}
		if released {
			s.trim()
		}
	}
	return true
}

// trim is read_trim, which follows each release of a reader that leaves readers only.
func (s *server) trim() {
	if s.counts[lease.Exclusive] > 0 {
		return
	}
	s.hash = slices.Max(append(slices.Clone(s.others), s.marker))
	s.pass(0)
}

// renew is rw_renew.
func (s *server) renew(exclusive, shared bool, ttl time.Duration) (held bool) {
	if exclusive && s.counts[lease.Exclusive] == 0 || shared && s.counts[lease.Shared] == 0 {
		return false
	}
	if shared {
		s.marker = max(s.marker, s.now.Add(ttl))
	}
	s.hash = max(s.hash, s.now.Add(ttl))
	return true
}

// protects says until when the server keeps everybody out whom a hold excludes, whatever other
// owners do: in a lock of readers only, the next of them to leave shortens it to the markers.
func (s *server) protects(m lease.HoldMode) clock.Instant {
	switch {
	case s.counts[m] == 0:
		return 0
	case s.counts[lease.Exclusive] == 0 && s.marker < s.hash:
		return s.marker
	default:
		return s.hash
	}
}

// client does what the engine does with a Ledger.
type client struct {
	*server
	ledger lease.HoldCountLedger
	counts [2]int // its holds by mode

	inDoubt bool // the answer to a request of a mode was lost
	doubt   lease.HoldMode
	late    func() // that request, if it may still arrive

	renewing bool // a renewal is under way, with what follows
	epoch    uint32
	end      clock.Instant
	held     bool
}

func draw(t *rapid.T, what string, longest int) time.Duration {
	return time.Duration(rapid.IntRange(1, longest).Draw(t, what)) * time.Millisecond
}

// request enters, extends or releases. The answer can be lost, and the request can arrive late.
func (c *client) request(t *rapid.T) {
	c.settle(t)
	m := lease.HoldMode(rapid.Uint8Range(0, 1).Draw(t, "mode"))
	if m == lease.Exclusive && c.counts == [2]int{0, 1} {
		m = lease.Shared // a reader can't become a writer
	}
	count := c.counts[m] + rapid.IntRange(-min(c.counts[m], 1), 1).Draw(t, "change")
	if count == 0 && c.counts[m] == 0 {
		return
	}
	ttl := draw(t, "ttl", 100)
	c.ledger.BeginRequest(m, count, c.now.Add(ttl))
	c.pass(draw(t, "latency", 5))
	run := func() bool { return c.set(m, count, ttl) }
	switch fate := rapid.SampledFrom([]string{"answered", "answered", "answer lost", "not sent", "late"}).Draw(t, "fate"); fate {
	case "answered":
		if run() {
			c.ledger.RecordApplied()
			c.counts[m] = count
			return
		}
		c.ledger.RecordNotApplied()
		if c.counts[m] > 0 {
			c.lose()
		}
	case "not sent":
		c.ledger.RecordNotApplied()
	default:
		c.inDoubt, c.doubt, c.late = true, m, func() { run() }
		if fate == "answer lost" {
			c.arrive(t)
		}
		c.ledger.RecordMaybeApplied()
	}
}

func (c *client) arrive(*rapid.T) {
	if c.late != nil {
		c.late()
		c.late = nil
	}
}

func (c *client) settle(*rapid.T) {
	if !c.inDoubt {
		return
	}
	c.inDoubt, c.late = false, nil
	if !c.ledger.KeepStatesWithCount(c.doubt, c.server.counts[c.doubt]) {
		c.lose()
		return
	}
	c.counts[c.doubt] = c.server.counts[c.doubt]
}

// lose gives up everything. The server may still have it, which the engine releases.
func (c *client) lose() {
	for m := range c.counts {
		c.ledger.BeginRequest(lease.HoldMode(m), 0, 0)
		c.ledger.RecordApplied()
	}
	c.counts, c.server.counts = [2]int{}, [2]int{}
	c.marker = 0
	c.trim()
}

func (c *client) renew(t *rapid.T) {
	if c.renewing || c.counts == [2]int{} {
		return
	}
	ttl := draw(t, "ttl", 100)
	c.renewing, c.epoch, c.end = true, c.ledger.Epoch(), c.now.Add(ttl)
	c.pass(draw(t, "latency", 5))
	c.held = c.server.renew(c.counts[lease.Exclusive] > 0, c.counts[lease.Shared] > 0, ttl)
}

func (c *client) renewed(*rapid.T) {
	if c.renewing && c.held && !c.inDoubt {
		c.ledger.RecordRenewal(c.epoch, c.end)
		c.ledger.RecordRenewalOfMode(lease.Exclusive, c.epoch, c.end)
		c.ledger.RecordRenewalOfMode(lease.Shared, c.epoch, c.end)
	}
	c.renewing = false
}

// other readers enter and leave, which shortens the hash to the longest marker.
func (c *client) otherEnters(t *rapid.T) {
	if c.server.counts[lease.Exclusive] == 0 {
		end := c.now.Add(draw(t, "lease", 100))
		c.others, c.hash = append(c.others, end), max(c.hash, end)
	}
}

func (c *client) otherLeaves(*rapid.T) {
	if len(c.others) > 0 {
		c.others = c.others[1:]
		c.trim()
	}
}

func (c *client) check(t *rapid.T) {
	for m := range c.counts {
		mode := lease.HoldMode(m)
		trust := c.ledger.ValidUntil(mode)
		if c.counts[m] > 0 && trust > c.now && trust > c.protects(mode) {
			t.Fatalf("holds of mode %d are trusted for %v, and protected for %v", m, trust.Sub(c.now), c.protects(mode).Sub(c.now))
		}
	}
}

func TestTrustNeverOutlivesWhatTheServerProtects(t *testing.T) {
	require.NoError(t, flag.Set("rapid.checks", "3000"))
	rapid.Check(t, func(t *rapid.T) {
		c := &client{server: &server{now: clock.Instant(time.Second)}}
		t.Repeat(map[string]func(*rapid.T){
			"request":      c.request,
			"late request": c.arrive,
			"settle":       c.settle,
			"renewal":      c.renew,
			"its answer":   c.renewed,
			"other enters": c.otherEnters,
			"other leaves": c.otherLeaves,
			"time":         func(t *rapid.T) { c.pass(draw(t, "time", 60)) },
			"":             c.check,
		})
	})
}

// A request whose answer comes late can have run behind a renewal that was sent later, and have
// shortened the lease that this one set.
func TestRenewalFromBeforeALateAnswerCountsForNothing(t *testing.T) {
	t.Parallel()
	var r lease.HoldCountLedger
	r.BeginRequest(lease.Exclusive, 1, clock.Instant(time.Minute))
	r.RecordApplied()
	epoch := r.Epoch()
	r.AdvanceEpoch()
	require.False(t, r.RecordRenewal(epoch, clock.Instant(time.Hour)))
	require.False(t, r.UnchangedSince(epoch))
	require.Equal(t, clock.Instant(time.Minute), r.ValidUntil(lease.Exclusive))
	require.True(t, r.RecordRenewal(r.Epoch(), clock.Instant(time.Hour)))
}

func TestRenewalDuringAReleaseCountsIfTheReleaseHadNoEffect(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		conclude func(*lease.HoldCountLedger)
		until    clock.Instant
	}{
		"no effect": {(*lease.HoldCountLedger).RecordNotApplied, clock.Instant(time.Minute)},
		"effect":    {(*lease.HoldCountLedger).RecordApplied, clock.Instant(2 * time.Second)},
		"in doubt":  {(*lease.HoldCountLedger).RecordMaybeApplied, clock.Instant(2 * time.Second)},
	} {
		var r lease.HoldCountLedger
		r.BeginRequest(lease.Exclusive, 2, clock.Instant(time.Second))
		r.RecordApplied()
		epoch := r.Epoch()
		r.BeginRequest(lease.Exclusive, 1, clock.Instant(2*time.Second))
		require.True(t, r.RecordRenewal(epoch, clock.Instant(time.Minute)), name)
		require.Equal(t, clock.Instant(2*time.Second), r.ValidUntil(lease.Exclusive), "the release can still shorten the lease")
		c.conclude(&r)
		require.Equal(t, c.until, r.ValidUntil(lease.Exclusive), name)
		require.Equal(t, name == "no effect", r.AcceptsRenewal(epoch), name)
	}
}

func TestRenewalCountsForAModeThatOnlyConfirmedRequestsForTheOtherHaveOverlapped(t *testing.T) {
	t.Parallel()
	request := func(m lease.HoldMode, conclude func(*lease.HoldCountLedger)) func(*lease.HoldCountLedger) {
		return func(r *lease.HoldCountLedger) {
			r.BeginRequest(m, 1, clock.Instant(time.Second))
			conclude(r)
		}
	}
	read, write := request(lease.Shared, (*lease.HoldCountLedger).RecordApplied), request(lease.Exclusive, (*lease.HoldCountLedger).RecordApplied)
	for name, c := range map[string]struct {
		overlap []func(*lease.HoldCountLedger)
		counts  bool
	}{
		"reads":            {[]func(*lease.HoldCountLedger){read, read, read}, true},
		"a write, a read":  {[]func(*lease.HoldCountLedger){write, read}, false},
		"a read, a write":  {[]func(*lease.HoldCountLedger){read, write}, false},
		"a read in doubt":  {[]func(*lease.HoldCountLedger){request(lease.Shared, (*lease.HoldCountLedger).RecordMaybeApplied)}, false},
		"a late reply":     {[]func(*lease.HoldCountLedger){read, (*lease.HoldCountLedger).AdvanceEpoch}, false},
		"reads after that": {[]func(*lease.HoldCountLedger){(*lease.HoldCountLedger).AdvanceEpoch, read, read}, false},
	} {
		var r lease.HoldCountLedger
		write(&r)
		for range 254 { // the count of requests reaches its limit during the renewal
			read(&r)
		}
		epoch := r.Epoch()
		for _, step := range c.overlap {
			step(&r)
		}
		require.False(t, r.RecordRenewalOfMode(lease.Shared, epoch, clock.Instant(time.Minute)), name)
		require.Equal(t, c.counts, r.RecordRenewalOfMode(lease.Exclusive, epoch, clock.Instant(time.Minute)), name)
		require.Equal(t, c.counts, r.ValidUntil(lease.Exclusive) == clock.Instant(time.Minute), name)
		require.Equal(t, clock.Instant(time.Second), r.ValidUntil(lease.Shared), name)
	}
}
