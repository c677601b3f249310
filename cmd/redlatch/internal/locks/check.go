package locks

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/topology"
)

// Level says how serious a finding is.
type Level string

// The levels.
const (
	Fine    Level = "ok"
	Warning Level = "warning" // locks work, but can be lost, or are slow
	Fault   Level = "error"   // locks do not work, or do not protect
)

// Finding is one thing that matters for locks.
type Finding struct {
	Level   Level  `json:"level"`
	Server  string `json:"server,omitempty"` // empty: all
	Text    string `json:"text"`
	Advice  string `json:"advice,omitempty"`
	Command string `json:"command,omitempty"` // for a shell
}

// vitals are what a server says about itself.
type vitals struct {
	info
	cluster    info
	replicated bool // there should be replicas
}

// Check looks at the settings and the state of each master, and whether its user may use a lock of
// that name.
func (s *Servers) Check(ctx context.Context, name string) []Finding {
	var mu sync.Mutex
	var all []Finding
	report := func(n *topology.Node, f ...Finding) {
		mu.Lock()
		defer mu.Unlock()
		for i := range f {
			f[i].Server = n.Address()
		}
		all = append(all, f...)
	}
	_, _ = s.eachMaster(func(n *topology.Node) error { // an error is reported
		found, err := s.checkMaster(ctx, n, name)
		if err != nil {
			found = append(found, Finding{Level: Fault, Text: "The server can't be asked: " + err.Error()})
		}
		report(n, found...)
		return nil
	})
	_ = topology.Probe(ctx, s.topology) // what fails there, the checks above or a lock that is tried say better
	if s.topology.Literal() {
		all = append(all, Finding{Level: Fine, Text: "The service looks at scripts before it runs them, as managed clusters do. Redlatch has found that out, " +
			"and each lock is renewed by a script of its own."})
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return cmp.Compare(a.Server, b.Server) })
	return common(all, s.Masters())
}

func (s *Servers) checkMaster(ctx context.Context, n *topology.Node, name string) (found []Finding, err error) {
	v, err := s.vitalsOf(ctx, n)
	if err != nil {
		return nil, err
	}
	for _, check := range checks {
		if f, matters := check(v); matters {
			found = append(found, f)
		}
	}
	distance, err := s.measure(ctx, n)
	var messages []Finding
	if err == nil {
		messages, err = s.checkMessages(ctx, n, v)
	}
	return slices.Concat(found, distance, messages, s.checkRights(ctx, n, name)), err
}

// common keeps one of the findings that are the same on all masters.
func common(all []Finding, masters int) (merged []Finding) {
	servers := make(map[Finding]int)
	everywhere := func(f Finding) Finding { f.Server = ""; return f }
	for _, f := range all {
		servers[everywhere(f)]++
	}
	for _, f := range all {
		if masters > 1 && servers[everywhere(f)] == masters {
			f = everywhere(f)
		}
		if !slices.Contains(merged, f) {
			merged = append(merged, f)
		}
	}
	return merged
}

func (s *Servers) vitalsOf(ctx context.Context, n *topology.Node) (vitals, error) {
	mode := s.cfg.Servers.Mode()
	v := vitals{replicated: mode != config.ModeSingle}
	queries := []query{into(&v.info, fields, "INFO")}
	if mode == config.ModeCluster {
		queries = append(queries, into(&v.cluster, fields, "CLUSTER", "INFO"))
	}
	return v, s.ask(ctx, n, queries...)
}

// checks are about one server each. The result is false if there is nothing to say.
var checks = []func(v vitals) (Finding, bool){checkVersion, checkMemory, checkEviction, checkDisk, checkReplicas, checkCutOff, checkClients, checkCluster}

func checkVersion(v vitals) (Finding, bool) {
	version := v.info["redis_version"]
	major, rest, _ := strings.Cut(version, ".")
	minor, _, _ := strings.Cut(rest, ".")
	a, _ := strconv.Atoi(major)
	b, _ := strconv.Atoi(minor)
	f := Finding{Level: Fine, Text: v.product() + ", role " + v.info["role"] + "."}
	if master, is := v.replicaOf(); is {
		f.Level, f.Text = Fault, "The server is a replica, so nobody can acquire or free a lock here."
		f.Advice = "Use its master, which is " + master + "."
		return f, true
	}
	if version != "" && (a < 6 || a == 6 && b < 2) {
		f.Level, f.Advice = Warning, "Redlatch is tested with Redis 6.2 and newer. Update the server."
	}
	return f, true
}

func checkEviction(v vitals) (Finding, bool) {
	policy := v.info["maxmemory_policy"]
	if v.number("maxmemory") == 0 || policy == "noeviction" || policy == "" {
		return Finding{}, false
	}
	return Finding{
		Level: Fault, Text: "When its memory is full, the server deletes keys, also locks that are held (maxmemory-policy " + policy + ").",
		Advice: "Set maxmemory-policy to noeviction, or use another server for locks than for the cache.",
	}, true
}

func checkMemory(v vitals) (Finding, bool) {
	used, most := v.number("used_memory")-v.number("mem_not_counted_for_evict"), v.number("maxmemory")
	if most == 0 || used < most/10*9 {
		return Finding{}, false
	}
	f := Finding{
		Level: Warning, Text: fmt.Sprintf("The server uses %d %% of its maxmemory.", used*100/most),
		Advice: "When it is full, nobody can acquire a lock. Renewals and releases still work. Give it more memory.",
	}
	if used > most {
		f.Level, f.Advice = Fault, "So nobody can acquire a lock, unless it can delete other data. Renewals and releases still work. Give it more memory."
	}
	return f, true
}

func checkDisk(v vitals) (Finding, bool) {
	switch {
	case v.info["rdb_last_bgsave_status"] == "err" || v.info["aof_last_write_status"] == "err":
		return Finding{
			Level: Fault, Text: "The server can't save its data. Then it can refuse all writes, and so all locks.",
			Advice: "Look at its log and at its disk.",
		}, true
	case v.number("aof_enabled") == 0:
		return Finding{
			Level: Warning, Text: "The server has no append-only file. After a restart, locks are free although their holders still work.",
			Advice: "Set appendonly to yes, or use fenced locks where two owners would do harm.",
		}, true
	default:
		return Finding{}, false
	}
}

// slowReplica is a lag in seconds at which acquisitions begin to fail.
const slowReplica = 2

func checkReplicas(v vitals) (Finding, bool) {
	count := v.number("connected_slaves")
	if !v.replicated {
		return Finding{}, false
	}
	if count == 0 {
		return Finding{
			Level: Warning, Text: "The master has no replica. If it fails, nobody takes over.", Advice: "Add a replica.",
		}, true
	}
	for i := range count {
		line := v.info["slave"+strconv.FormatInt(i, 10)] // ip=…,port=…,state=online,offset=…,lag=0
		replica := infoOf(strings.NewReplacer("=", ":", ",", "\n").Replace(line))
		if lag := replica.number("lag"); replica["state"] != "online" || lag >= slowReplica {
			return Finding{
				Level:  Warning,
				Text:   fmt.Sprintf("The replica %s:%s is in state %s, %d s behind.", replica["ip"], replica["port"], replica["state"], lag),
				Advice: "If no replica acknowledges an acquisition within SlavesSyncTimeout, it fails. Look at the replica and at the network.",
			}, true
		}
	}
	return Finding{Level: Fine, Text: "Replicas that are up to date: " + strconv.FormatInt(count, 10) + "."}, true
}

// checkCutOff uses that INFO has the field only if min-replicas-to-write is on. After a failover,
// the new master has one replica less.
func checkCutOff(v vitals) (Finding, bool) {
	_, on := v.info["min_slaves_good_slaves"]
	switch replicas := v.number("connected_slaves"); {
	case on && replicas < 2:
		return Finding{
			Level: Warning, Text: "The master has min-replicas-to-write, and no replica to spare. After a failover, or while a replica restarts, no lock works.",
			Advice: "Give each master two replicas, or set min-replicas-to-write to 0 on all servers.",
		}, true
	case !on && replicas >= 2:
		return Finding{
			Level: Warning, Text: "A master that is cut off from its replicas goes on to renew locks, and to give them to Java, as the new master does.",
			Advice: "If each master has two replicas or more, set min-replicas-to-write to 1 on all servers.",
		}, true
	default:
		return Finding{}, false
	}
}

func checkClients(v vitals) (Finding, bool) {
	now, most := v.number("connected_clients"), v.number("maxclients")
	if most == 0 || now < most/10*9 {
		return Finding{}, false
	}
	return Finding{
		Level: Warning, Text: fmt.Sprintf("%s connected, and the server allows %d.", areCounted(now, "client"), most),
		Advice: "When there are too many, new clients can't connect. Set maxclients higher, or find the program that does not close its connections.",
	}, true
}

func checkCluster(v vitals) (Finding, bool) {
	state := v.cluster["cluster_state"]
	if state == "" || state == "ok" && v.cluster.number("cluster_slots_assigned") == config.Slots {
		return Finding{}, false
	}
	return Finding{
		Level: Fault, Text: fmt.Sprintf("The cluster is in state %s, and %s of %d slots have a master.",
			state, v.cluster["cluster_slots_ok"], config.Slots),
		Advice: "Locks in the other slots do not work. CLUSTER NODES says which master is missing.",
	}, true
}

// fewChannels is up to how many channels a server lists in a small part of a millisecond.
const fewChannels = 1000

// checkMessages looks for old Java services on a cluster with sharded messages.
func (s *Servers) checkMessages(ctx context.Context, n *topology.Node, v vitals) ([]Finding, error) {
	if !s.sharded("") || s.topology.BothWays("") || v.number("pubsub_channels") > fewChannels {
		return nil, nil
	}
	var plain []string
	if err := s.ask(ctx, n, into(&plain, texts, "PUBSUB", "CHANNELS", config.ChannelPrefix+":*")); err != nil || len(plain) == 0 {
		return nil, err
	}
	return []Finding{{
		Level: Warning, Text: "Some clients listen to plain messages, as Redisson before 3.22 does. Others send sharded ones. So waiters wake late.",
		Advice: "Update the old services, or set PlainAndSharded in Go.",
	}}, nil
}

const (
	pings = 50
	// skew is how much clocks may differ before Java's fair locks suffer.
	skew = time.Second
)

// measure says how far away a server is, and whether its clock is right.
func (s *Servers) measure(ctx context.Context, n *topology.Node) ([]Finding, error) {
	var times []time.Duration
	var offset time.Duration
	for range pings {
		began := time.Now()
		var now time.Time
		if err := s.ask(ctx, n, into(&now, clock, "TIME")); err != nil {
			return nil, err
		}
		took := time.Since(began)
		if len(times) == 0 || took < slices.Min(times) {
			offset = now.Sub(began.Add(took / 2))
		}
		times = append(times, took)
	}
	slices.Sort(times)
	median, most, slowest := times[len(times)/2], times[len(times)*95/100], times[len(times)-1]
	trip := Finding{Level: Fine, Text: fmt.Sprintf("Half of the round trips take up to %s, 95 %% up to %s, and the slowest one %s.",
		exact(median), exact(most), exact(slowest))}
	if slowest > s.cfg.Timeout/4 {
		trip.Level, trip.Advice = Warning, fmt.Sprintf("That is much for a Timeout of %v. Look at the network and at the server's load, or set it higher.", s.cfg.Timeout)
	}
	findings := []Finding{trip}
	if offset.Abs() > skew {
		findings = append(findings, Finding{
			Level: Warning, Text: fmt.Sprintf("The server's clock and this machine's differ by %s.", Short(Millis(offset.Abs()))),
			Advice: "Fair locks of Java services use the clocks of their machines, and can lose their place in the queue. Use NTP.",
		})
	}
	return findings, nil
}

// exact rounds the time of a round trip.
func exact(d time.Duration) string { return d.Round(10 * time.Microsecond).String() }

// stuckShown is how many locks are examined.
const stuckShown = 100

// inUse says how many locks, semaphores and latches there are.
func inUse(all []Lock) string {
	var locks, semaphores, latches int
	for _, l := range all {
		switch {
		case l.Counter == nil:
			locks++
		case l.Kind == Latch:
			latches++
		default:
			semaphores++
		}
	}
	if locks == len(all) {
		return areCounted(int64(locks), "lock") + " held or waited for."
	}
	return fmt.Sprintf("Held or waited for: locks %d, semaphores %d, latches %d.", locks, semaphores, latches)
}

// areCounted begins a sentence with a number: "1 lock is", "2 locks are".
func areCounted(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun + " is"
	}
	return fmt.Sprintf("%d %ss are", n, noun)
}

// CheckLocks looks for locks and permits that never end, for queues whose first waiter is dead, and
// for semaphores that let nobody in.
func (s *Servers) CheckLocks(ctx context.Context, search Search) []Finding {
	found, err := s.Find(ctx, search)
	findings := []Finding{{Level: Fine, Text: inUse(found.Locks)}}
	if err != nil {
		findings = []Finding{{Level: Warning, Text: "Not all locks could be looked at: " + err.Error()}}
	}
	if found.Forbidden > 0 {
		findings = append(findings, Finding{Level: Fine, Text: fmt.Sprintf("Keys that this user may not read, and that were left out: %d.", found.Forbidden)})
	}
	examined := 0
	for _, l := range found.Locks {
		if l.Counter != nil {
			if len(findings) < stuckShown {
				findings = append(findings, s.checkCounter(l)...)
			}
			continue
		}
		if l.TTL != NoTTL && l.Queued == 0 {
			continue
		}
		examined++
		if examined > stuckShown {
			break
		}
		d, err := s.inspect(ctx, l.Name, fewConnections)
		if err != nil { // the next one would fail in the same way
			return append(findings, Finding{Level: Warning, Server: l.Server, Text: printable.Text(l.Name) + " could not be looked at: " + err.Error()})
		}
		for _, trouble := range s.troubles(&d) {
			findings = append(findings, Finding{
				Level: Warning, Server: l.Server, Text: printable.Text(l.Name) + ": " + trouble.Text, Advice: trouble.Purpose + ":", Command: trouble.Command,
			})
		}
	}
	return findings
}
