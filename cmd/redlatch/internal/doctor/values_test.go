package doctor

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/internal/layout"
)

func TestEachKindIsCountedByItself(t *testing.T) {
	of := func(n int, kind locks.Kind, c *locks.Counter) []locks.Lock {
		return slices.Repeat([]locks.Lock{{Kind: kind, Counter: c}}, n)
	}
	c := new(locks.Counter)
	all := slices.Concat(of(2, locks.Plain, nil), of(3, locks.Fair, nil), of(4, locks.Permits, c), of(7, locks.Semaphore, c), of(13, locks.Latch, c))
	require.Equal(t, "Held or waited for: locks 5, semaphores 11, latches 13.", inUse(all))
}

func TestMemoryAndConnectionsAreJudgedByTheirOwnNumbers(t *testing.T) {
	const memory, clients = "maxmemory:2000\r\nmem_not_counted_for_evict:300\r\nused_memory:", "maxclients:500\r\nconnected_clients:"
	for said, want := range map[string]Finding{
		memory + "2099": {},
		memory + "2100": {Level: Warning, Text: "The server is using 90% of its maxmemory."},
		memory + "2300": {Level: Warning, Text: "The server is using 100% of its maxmemory."},
		memory + "2360": {Level: Fault, Text: "The server is using 103% of its maxmemory."},
		clients + "449": {},
		clients + "450": {Level: Warning, Text: "450 clients are connected, and the server allows 500."},
	} {
		found, matters := checkMemory(serverInfo{Info: layout.Info(said)})
		if !matters {
			found, _ = checkClients(serverInfo{Info: layout.Info(said)})
		}
		require.Equal(t, want, Finding{Level: found.Level, Text: found.Text}, said)
	}
}

func TestEachFailureOfTheDiskIsAnError(t *testing.T) {
	for said, want := range map[string]Level{
		"rdb_last_bgsave_status:err\r\naof_last_write_status:ok": Fault,
		"rdb_last_bgsave_status:ok\r\naof_last_write_status:err": Fault,
		"rdb_last_bgsave_status:ok\r\naof_last_write_status:ok":  "",
	} {
		found, _ := checkDisk(serverInfo{Info: layout.Info("aof_enabled:1\r\n" + said)})
		require.Equal(t, want, found.Level, said)
	}
}

func TestVersionsBeforeSixPointTwoGetAWarning(t *testing.T) {
	for version, want := range map[string]Level{"5.9.7": Warning, "6.1.9": Warning, "6.2.0": Fine, "7.0.1": Fine, "10.1.0": Fine} {
		found, _ := checkVersion(serverInfo{Info: layout.Info("redis_version:" + version)})
		require.Equal(t, want, found.Level, version)
	}
}

func TestEachRoundTripFigureIsItsOwn(t *testing.T) {
	measured := speed{connect: 300 * time.Microsecond}
	for i := range 100 {
		measured.trips = append(measured.trips, time.Duration(i+1)*time.Millisecond)
	}
	require.Equal(t, "Measured round trips: median 51ms, 95th percentile 96ms, slowest 100ms. Opening a TCP connection takes 300µs.",
		measured.judgeRoundTrips(time.Minute).Text)
}

func TestFindingLosesItsServerOnlyIfAllMastersHaveIt(t *testing.T) {
	on := func(text string, servers ...string) (found []Finding) {
		for _, server := range servers {
			found = append(found, Finding{Text: text, Server: server})
		}
		return found
	}
	some := slices.Concat(on("two", "a", "c"), on("one", "b"))
	require.Equal(t, slices.Concat(on("all", ""), some), mergeCommonFindings(slices.Concat(on("all", "a", "b", "c"), some), 3))
}

func TestDifferenceOutweighsAProofInAnyOrderUnlessItIsWeak(t *testing.T) {
	own := place{"order:1", 3}
	proof, ofGo := Sighting{place: own, By: ByJava}, Sighting{place: place{"order:1", 5}, By: ByGo}
	database, prefix := Sighting{place: place{"order:1", 7}, By: ByJava}, Sighting{place: place{"shop:order:1", 3}, By: ByUnknown}
	weak := Sighting{place: place{"session:order:1", 11}, By: ByOtherProtocol, Protocol: locks.SpringIntegration, weak: true}
	for _, c := range []struct {
		seen  []Sighting
		want  Result
		words string
	}{
		{[]Sighting{proof, database}, Different, "Java locks order:1 in database 7, and you would lock order:1 in database 3."},
		{[]Sighting{database, proof}, Different, "in database 7, and"},
		{[]Sighting{weak, proof, prefix}, Different, "shop:order:1 in database 3, and"},
		{[]Sighting{weak, ofGo, proof}, Same, "Java locks order:1 in database 3, and so would you"},
		{[]Sighting{ofGo, weak}, Different, "session:order:1 in database 11"},
		{[]Sighting{ofGo, {place: own, By: ByUnknown}}, NotSeen, "You would lock order:1 in database 3."},
	} {
		compared := &comparison{Servers: new(locks.Servers), seen: c.seen}
		compared.Config.Database, compared.wanted.key, compared.wanted.part = own.Database, own.Key, own.Key
		_, v := compared.verdict(time.Second)
		require.Equal(t, c.want, v.Result, c.words)
		require.Contains(t, v.Text, c.words)
	}
}
