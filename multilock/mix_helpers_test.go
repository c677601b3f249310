package multilock_test

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/seed"
	"github.com/redlatch/redlatch/multilock"
)

// A mix is a multi-lock whose members differ in all that they can: kind, name, server and client.
// No name is its key, and no member has the same position in the given and in the common order.
// That shows the slips which like members hide, such as a loop that ends at the first member.

const (
	mixSize   = 5
	keyPrefix = "app:"
)

// layout says where the members of a mix are, and so which strategy takes them.
type layout struct {
	servers int // each has its own client; 0 for one client of a cluster with three masters
	kinds   []string
	name    func(i int) string
	red     bool
}

var (
	mixedKinds = []string{"plain", "fenced", "fair", "write"}
	layouts    = map[string]layout{
		"one script": {1, mixedKinds[:2], func(i int) string { return fmt.Sprint("{bank}:", i) }, false},
		"cluster":    {0, mixedKinds, func(i int) string { return fmt.Sprint("account:", i) }, false},
		"servers":    {3, mixedKinds, func(i int) string { return fmt.Sprint("account:", i/2) }, false},
		"red":        {mixSize, mixedKinds[:1], func(int) string { return key }, true},
	}
)

// site is where one member of a mix is.
type site struct {
	name, kind string
	server     *redistest.Server
	relay      *redistest.Relay
	client     int // index into mix.deployments
}

func (s site) key() string { return keyPrefix + s.name }

// pod is one process that uses a mix. Its slices are indexed like mix.sites.
type pod struct {
	*multilock.Lock
	members []redlatch.Locker
	clients []*redlatch.Client
}

type mix struct {
	*testing.T
	layout
	random      *rand.Rand
	deployments []config.Servers
	sites       []site // in the order that the multi-lock is given
	own, rival  pod
}

// eachMix runs a test with a mix of each layout.
func eachMix(t *testing.T, test func(m *mix)) {
	t.Helper()
	for layout := range layouts {
		withMix(t, layout, test)
	}
}

// withMix runs a test with a mix of its own draw. Afterwards each member must be free.
func withMix(t *testing.T, layout string, test func(m *mix)) {
	t.Helper()
	t.Run(layout, func(t *testing.T) {
		t.Parallel()
		random := rand.New(rand.NewPCG(seed.Of(t), uint64(crc32.ChecksumIEEE([]byte(t.Name())))))
		fixture.Virtual(t, func(t *testing.T) {
			m := &mix{T: t, layout: layouts[layout], random: random}
			m.start()
			m.own, m.rival = m.pod(), m.pod()
			test(m)
			m.requireHeld(nil)
		})
	})
}

func (m *mix) start() {
	locate := m.startServers()
	for i, kind := range m.random.Perm(mixSize) {
		s := locate(i)
		s.name, s.kind = m.name(i), m.kinds[kind%len(m.kinds)]
		m.sites = append(m.sites, s)
	}
	// The sites are in the common order now. Sattolo's shuffle moves each of them.
	for i := mixSize - 1; i > 0; i-- {
		j := m.random.IntN(i)
		m.sites[i], m.sites[j] = m.sites[j], m.sites[i]
	}
}

// startServers returns a function that places the member with position i in the common order.
func (m *mix) startServers() (locate func(i int) site) {
	if m.servers == 0 {
		cluster := redistest.StartCluster(m, redistest.WithMasters(3), redistest.WithReplicas(0), redistest.WithRelays())
		m.deployments = []config.Servers{cluster.Servers()}
		return func(i int) site {
			master := cluster.MasterOf(m, keyPrefix+m.name(i))
			return site{server: master.Server, relay: master.Relay()}
		}
	}
	s := startSoManyServers(m.T, m.servers)
	for _, relay := range s.relays {
		m.deployments = append(m.deployments, config.Single(relay.URL()))
	}
	return func(i int) site {
		i %= m.servers
		return site{server: s.of[i], relay: s.relays[i], client: i}
	}
}

// pod opens a further process. Its waiters depend on messages.
func (m *mix) pod() (p pod) {
	var clients []*redlatch.Client
	for _, servers := range m.deployments {
		cfg := config.Config{Servers: servers, NameMapper: config.PrefixMapper(keyPrefix), FallbackPoll: time.Hour}
		clients = append(clients, fixture.Client(m, cfg, nil))
	}
	for _, s := range m.sites {
		p.clients = append(p.clients, clients[s.client])
		p.members = append(p.members, fixture.EveryKind()[s.kind](clients[s.client], s.name))
	}
	p.Lock = multilock.New(p.members...)
	if m.red {
		p.Lock = multilock.NewRed(p.members...)
	}
	return p
}

// draws returns sets of n members, which together have each member.
func (m *mix) draws(n int) (sets [][]int) {
	ring := slices.Repeat(m.random.Perm(mixSize), 2)
	for i := 0; i < mixSize; i += n {
		sets = append(sets, ring[i:i+n])
	}
	return sets
}

// tooMany is a number of members, and more than one, that the multi-lock can't do without.
func (m *mix) tooMany() int {
	if m.red {
		return mixSize/2 + 1
	}
	return 2
}

func (m *mix) everyMember() []int { return m.random.Perm(mixSize) }

// take takes some members of a pod one by one.
func (m *mix) take(p pod, members []int) (holds []*redlatch.Hold) {
	m.Helper()
	for _, i := range members {
		holds = append(holds, fixture.Take(m, p.members[i]))
	}
	return holds
}

// requireHeld checks that Redis has these members, and no others.
func (m *mix) requireHeld(members []int) {
	m.Helper()
	var held []int
	for i, s := range m.sites {
		if s.server.Do(m, "EXISTS", s.key()).Int() > 0 {
			held = append(held, i)
		}
	}
	require.ElementsMatch(m, members, held, "the members that are held")
}

var mentionOfMember = regexp.MustCompile(`member (\d+): (?:redlatch: [a-z ]+ "([^"]*)")?`)

// blamed returns the members that an error names, and checks that each number fits its name.
func (m *mix) blamed(err error) (members []int) {
	m.Helper()
	require.Error(m, err)
	for _, mention := range mentionOfMember.FindAllStringSubmatch(err.Error(), -1) {
		number, _ := strconv.Atoi(mention[1])
		if name := mention[2]; name != "" {
			require.Equal(m, m.sites[number-1].name, name, err)
		}
		members = append(members, number-1)
	}
	require.NotEmpty(m, members, err)
	slices.Sort(members)
	return slices.Compact(members)
}
