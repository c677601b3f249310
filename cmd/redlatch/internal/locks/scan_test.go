package locks

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/semaphore"
)

const someClient = "8743c9c0-0795-4907-87fd-6c719a6b4586"

func open(t *testing.T, where config.Servers) *Servers {
	t.Helper()
	servers, err := Open(t.Context(), redistest.Unhurried(config.Config{Servers: where}), "")
	require.NoError(t, err)
	t.Cleanup(servers.Close)
	return servers
}

func openRelayed(t *testing.T) (*redistest.Server, *redistest.Relay, *Servers) {
	t.Helper()
	server := redistest.Start(t)
	relay := redistest.NewRelay(t, server)
	return server, relay, open(t, config.Single(relay.URL()))
}

// addRecord stores the record of a hold that is an hour old.
func addRecord(t *testing.T, server *redistest.Server, name, holder string) {
	t.Helper()
	server.Do(t, "SET", luacall.RecordKey(name, holder), "7200000 0 pod/1 main.f (f.go:1)", "PX", "3600000")
}

func addOldHold(t *testing.T, server *redistest.Server, name string) {
	t.Helper()
	server.Do(t, "HSET", name, someClient+":7", "1")
	addRecord(t, server, name, someClient+":7")
}

// withAges returns the names of the locks that a search finds, and that have an age.
func withAges(t *testing.T, servers *Servers, search Search) (names []string, err error) {
	t.Helper()
	found, err := servers.Find(t.Context(), search)
	if err == nil {
		err = servers.AddRecords(t.Context(), found.Locks)
	}
	for _, l := range found.Locks {
		if l.Oldest.Age > 0 {
			names = append(names, l.Name)
		}
	}
	return names, err
}

func TestScanTakesSmallStepsUnlessTheServerIsFar(t *testing.T) {
	t.Parallel()
	for roundTrip, step := range map[time.Duration]string{time.Millisecond: "200", 4 * time.Millisecond: "200", 20 * time.Millisecond: "800"} {
		fixture.Virtual(t, func(t *testing.T) {
			_, relay, servers := openRelayed(t)
			var mu sync.Mutex
			steps := make(map[string]int)
			relay.OnRequest(func(cmd []string) redistest.Action {
				if cmd[0] != "SCAN" {
					return redistest.Pass()
				}
				mu.Lock()
				defer mu.Unlock()
				steps[cmd[slices.Index(cmd, "COUNT")+1]]++
				if cmd[1] == "0" { // each pass gets a second page
					return redistest.AnswerRESP("*2\r\n$1\r\n7\r\n*0\r\n")
				}
				return redistest.Pass()
			})
			relay.RoundTrip(roundTrip)
			_, err := servers.Find(t.Context(), Search{Counters: true, AllRecorded: true})
			require.NoError(t, err)
			mu.Lock()
			defer mu.Unlock()
			assert.Equal(t, map[string]int{step: 8}, steps, roundTrip)
		})
	}
}

func TestSearchFindsEachRecordedHoldWithoutReadingEachLock(t *testing.T) {
	t.Parallel()
	server, relay, servers := openRelayed(t)
	server.Do(t, "EVAL", "for i = 1, 5000 do redis.call('hset', 'java:' .. i, ARGV[1], 1) end", "0", someClient+":47")
	client, kinds := fixture.Open(t, server.URL()), fixture.EveryKind()
	delete(kinds, "multi")
	var plain, tagged []string
	for prefix, names := range map[string]*[]string{"z:": &plain, "{z}:": &tagged} {
		for kind, makeLock := range kinds {
			addRecord(t, server, prefix+kind, fixture.Take(t, makeLock(client, prefix+kind)).Owner().String())
			*names = append(*names, prefix+kind)
		}
		permits := semaphore.NewExpirable(client, prefix+"permits", semaphore.Total(3))
		fixture.Take(t, permits)
		held, err := permits.Held(t.Context())
		require.NoError(t, err)
		addRecord(t, server, prefix+"permits", held[0].ID)
		*names = append(*names, prefix+"permits")
	}
	addRecord(t, server, "z:released", someClient+":7")
	var probes atomic.Int64
	relay.OnRequest(func(cmd []string) redistest.Action {
		if cmd[0] == "HRANDFIELD" {
			probes.Add(1)
		}
		return redistest.Pass()
	})
	names, err := withAges(t, servers, Search{Limit: 3, Counters: true, AllRecorded: true})
	require.NoError(t, err)
	assert.ElementsMatch(t, slices.Concat(plain, tagged), names)
	assert.Less(t, probes.Load(), int64(2500))

	names, err = withAges(t, servers, Search{Pattern: "[jz]*", Limit: 3, Counters: true, AllRecorded: true})
	require.NoError(t, err)
	assert.ElementsMatch(t, plain, names)
}

var loading = redistest.AnswerError("LOADING Redis is loading the dataset in memory")

// A search with a failed step must not pass for complete.
func TestSearchThatFailsOnceSaysSoAndThenFindsTheAges(t *testing.T) {
	t.Parallel()
	server, relay, servers := openRelayed(t)
	addOldHold(t, server, "order")
	search := Search{Limit: 3, Counters: true, AllRecorded: true}
	for name, step := range map[string]func([]string) bool{
		"the scan for records": redistest.Sends("SCAN", ":held:"),
		"the scan for locks":   redistest.Sends("SCAN", "hash"),
		"the scan for permits": redistest.Sends("SCAN", "zset"),
		"the scan for queues":  redistest.Sends("SCAN", "list"),
		"a record's value":     redistest.Sends("GET", ":held:"),
		"a record's TTL":       redistest.Sends("PTTL", ":held:"),
	} {
		relay.Next(step, loading)
		_, err := withAges(t, servers, search)
		require.ErrorContains(t, err, "LOADING", name)
		names, err := withAges(t, servers, search)
		require.NoError(t, err, name)
		assert.Equal(t, []string{"order"}, names, name)
	}
}

func TestSurveyShowsTheAgeAgainAfterAFailedReadingOfRecords(t *testing.T) {
	t.Parallel()
	server, relay, servers := openRelayed(t)
	addOldHold(t, server, "order")
	survey := servers.Survey(Search{})
	defer survey.Close()
	relay.Next(redistest.Sends("PTTL", ":held:"), loading)
	for _, hasAge := range []bool{false, true, true} {
		rows, err := survey.Next(t.Context())
		require.NoError(t, err)
		require.Len(t, rows, 1)
		assert.Equal(t, hasAge, time.Duration(rows[0].Held) >= time.Hour)
	}
}

func TestSearchFindsTheAgesAtAPromotedReplica(t *testing.T) {
	t.Parallel()
	group := redistest.StartReplicated(t, 1)
	servers, next := open(t, config.Replicated(group.Addresses()...)), group.Replicas()[0]
	group.Promote(t, next)
	addOldHold(t, next.Server, "order")
	require.EventuallyWithT(t, func(c *assert.CollectT) { // a search at the former master fails
		names, err := withAges(t, servers, Search{Limit: 1, AllRecorded: true})
		require.NoError(c, err)
		require.Equal(c, []string{"order"}, names)
	}, fixture.Patience, 100*time.Millisecond)
}
