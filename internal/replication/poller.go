package replication

import (
	"context"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
)

const (
	// pollInterval is how long the masters of a cluster reuse a poll, before the next voters in the
	// rotation are queried.
	pollInterval = roundValidity / 2
	// rotationTime is how long the rotation takes to query every voter. A vote is valid for 3 s, so
	// more than half of the voters always have a valid vote.
	rotationTime = 4 * time.Second
	// minPollSize is how many voters each poll queries at least, to find a forced failover.
	minPollSize = 3
	// minRequeryPause and maxRequeryPause bound the pause before a voter is queried again ahead of
	// its turn in the rotation.
	minRequeryPause = 2 * roundPause
	maxRequeryPause = time.Second
)

// Poller queries the voters for all masters of one client, and keeps each voter's last reply. In a
// cluster, one reply describes every master, and its size grows with the cluster. So the number of
// queries must not grow with the number of masters that need votes, or with their writes.
//
// The Poller sends queries only when a master calls it, so it is idle while no write needs votes.
// It is safe for concurrent use.
type Poller struct {
	cfg     config.Config
	queries *querier

	mu       sync.Mutex         // guards the rest; lock it after Master.mu
	ballots  map[string]*Ballot // each voter's last reply, by address
	stored   int                // how many replies have arrived
	changed  chan struct{}      // closed and replaced when a reply is stored
	last     *poll              // the latest poll, whether of all voters or of some
	lastFull *poll              // the latest poll that queried all voters
	// shortSince and shortUntil are the first and the latest time at which a master lacked votes, in
	// the current shortage. The longer the shortage, the less often voters are queried again.
	shortSince, shortUntil time.Time
	// lastWithdrawal is when a voter last stopped backing a master.
	lastWithdrawal time.Time
}

// poll is a set of queries that were started together. It is immutable.
type poll struct {
	began time.Time
	waits []<-chan struct{} // one channel per query, closed when the wait for its reply is over
}

// NewPoller returns a Poller that gets a voter's reply by calling queryVoter. cfg must have its
// defaults filled in.
func NewPoller(cfg config.Config, queryVoter func(address string) (Ballot, error)) *Poller {
	p := &Poller{cfg: cfg, ballots: make(map[string]*Ballot), changed: make(chan struct{}), last: &poll{}, lastFull: &poll{}}
	p.queries = newQuerier(&cfg, func(address string) error {
		sent := time.Now()
		ballot, err := queryVoter(address)
		if err == nil {
			ballot.Asked = sent
			p.store(address, &ballot)
		}
		return err
	})
	return p
}

// Close waits for the queries in flight. Close all masters and the voters' connections first.
func (p *Poller) Close() { p.queries.work.Wait() }

func (p *Poller) store(address string, ballot *Ballot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stored++
	ballot.serial = p.stored
	p.ballots[address] = ballot
	close(p.changed)
	p.changed = make(chan struct{})
}

// read calls use for the last reply of each voter that has replied. It returns a channel that is
// closed when the next reply arrives.
func (p *Poller) read(voters []string, use func(address string, b *Ballot)) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, address := range voters {
		if b := p.ballots[address]; b != nil {
			use(address, b)
		}
	}
	return p.changed
}

// pollAll returns a poll of all voters that has begun after the call. In a cluster, pollAll may
// pause first, so that the masters that lose their replicas together share one poll. wait is the
// time that each voter gets for its reply. ctx ends the pause.
func (p *Poller) pollAll(ctx context.Context, m *Membership, wait time.Duration) poll {
	p.mu.Lock()
	before := p.lastFull
	p.mu.Unlock()
	if m.Mode == config.ModeCluster {
		conn.Sleep(ctx, p.requeryPause(m, 0)-time.Since(before.began))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lastFull == before {
		p.lastFull = p.startLocked(m, distinct(m.Voters), wait)
		p.last = p.lastFull
	}
	return *p.lastFull
}

// pollSome returns a poll that began within the last pollInterval, and starts a poll if necessary.
// If the caller's master lacks votes, unusable lists the voters that do not back the master.
// pollSome queries these voters again once their requeryPause has passed.
//
// With Sentinel, each call queries all sentinels: their replies are small, they describe one
// master, and only one sentinel knows of a forced failover at first.
func (p *Poller) pollSome(m *Membership, unusable []string) poll {
	p.mu.Lock()
	defer p.mu.Unlock()
	wait := replyWait(&p.cfg)
	if m.Mode != config.ModeCluster {
		return *p.startLocked(m, p.idle(m.Voters, 0), wait)
	}
	if time.Since(p.last.began) >= pollInterval {
		p.last = p.startLocked(m, p.nextInRotationLocked(m), wait)
		p.last.waits = p.queries.waits() // a voter that was skipped as busy may report a failover too
	}
	if len(unusable) > 0 {
		if time.Since(p.shortUntil) > voteValidity {
			p.shortSince = time.Now()
		}
		p.shortUntil = time.Now()
		p.startLocked(m, p.idle(unusable, p.requeryPause(m, time.Since(p.shortSince))), wait)
	}
	return *p.last
}

// noteWithdrawal records that a cluster's voter has stopped backing a master. The other voters may
// have done so too, and their older votes would hide that. So the Poller queries all voters now,
// and in each poll until no voter has withdrawn its vote for voteValidity.
func (p *Poller) noteWithdrawal(m *Membership) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.lastWithdrawal) >= voteValidity {
		p.startLocked(m, p.idle(m.Voters, 0), replyWait(&p.cfg))
	}
	p.lastWithdrawal = time.Now()
}

// requeryPause returns the minimum time between two queries to a voter outside the rotation. The
// pause grows with shortage, the time for which votes have been lacking. Its ceiling grows with the
// number of voters, because a small cluster's replies are cheap: three voters may be queried in
// every round. With short leases the first pause is shorter, so that renewals finish in time.
func (p *Poller) requeryPause(m *Membership, shortage time.Duration) time.Duration {
	ceiling := min(time.Duration(m.Size)*roundPause/minPollSize, maxRequeryPause)
	first := min(minRequeryPause, p.cfg.LockWatchdogTimeout/18)
	return min(max(shortage, first), ceiling)
}

// idle returns the voters that have no query in flight, and were last queried at least pause ago.
func (p *Poller) idle(voters []string, pause time.Duration) []string {
	return slices.DeleteFunc(distinct(voters), func(address string) bool {
		s := p.queries.status(address)
		return s.inFlight != nil || time.Since(s.sent) < pause
	})
}

// nextInRotationLocked returns the voters for the next poll: those that were queried longest ago.
// Their number grows with the time since the last poll. A voter whose last query failed is queried
// in its turn, but does not count towards that number. After a recent withdrawal of a vote, the
// result has all idle voters.
func (p *Poller) nextInRotationLocked(m *Membership) []string {
	share := float64(min(time.Since(p.last.began), rotationTime)) / float64(rotationTime)
	wanted := max(minPollSize, int(math.Ceil(share*float64(m.Size))))
	voters := p.idle(m.Voters, 0)
	if time.Since(p.lastWithdrawal) < voteValidity {
		return voters
	}
	// Break ties at random, so that the clients of a fleet do not query the same voters together.
	rand.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	slices.SortStableFunc(voters, func(a, b string) int { return p.queries.status(a).sent.Compare(p.queries.status(b).sent) })
	for i, address := range voters {
		if wanted == 0 {
			return voters[:i]
		}
		if !p.queries.status(address).failed {
			wanted--
		}
	}
	return voters
}

// startLocked starts a poll of the given voters. It also drops former voters and expired replies.
func (p *Poller) startLocked(m *Membership, voters []string, wait time.Duration) *poll {
	p.queries.keepOnly(m.Voters)
	maps.DeleteFunc(p.ballots, func(_ string, b *Ballot) bool { return time.Since(b.Asked) > voteValidity })
	started := &poll{began: time.Now()}
	for _, address := range voters {
		if m.Silent[address] {
			started.waits = append(started.waits, p.queries.start(address, briefWait))
		} else {
			started.waits = append(started.waits, p.queries.start(address, wait))
		}
	}
	return started
}
