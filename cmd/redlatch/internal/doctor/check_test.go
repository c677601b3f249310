package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/internal/layout"
)

func TestMinReplicasToWriteIsAdvisedOnlyWithAReplicaToSpare(t *testing.T) {
	const on, noneInSync = "\r\nmin_slaves_good_slaves:1", "\r\nmin_slaves_good_slaves:0"
	const cluster = "\r\ncluster_enabled:1"
	for said, advice := range map[string]string{
		"connected_slaves:0":      "",
		"connected_slaves:1":      "",
		"connected_slaves:2":      "min-replicas-to-write to 1",
		"connected_slaves:1" + on: "min-replicas-to-write to 0",
		"connected_slaves:2" + on: "",

		"connected_slaves:2" + cluster + on:         "",
		"connected_slaves:2" + cluster + noneInSync: "Do not move slots to it",
		"connected_slaves:0" + noneInSync:           "min-replicas-to-write to 0",
	} {
		found, matters := checkMinReplicas(serverInfo{Info: layout.Info(said), minReplicas: 1})
		require.Equal(t, advice != "", matters, said)
		require.Contains(t, found.Advice, advice, said)
	}
}

func TestReplicasAreComparedWithMinReplicasToWrite(t *testing.T) {
	const unread = 0
	for _, c := range []struct {
		cluster, setting, replicas, good int
		level                            Level
		says                             string
	}{
		{1, 2, 3, 1, Warning, "set to 2, but only 1 of its replicas in sync"},
		{1, 2, 3, 2, "", ""},
		{1, 2, 2, 2, Warning, "at least 3 replicas, or set min-replicas-to-write to 1"},
		{0, 2, 2, 2, Warning, "no spare replica"},
		{1, unread, 2, 0, Warning, "no replica in sync"},
		{1, unread, 2, 2, Fine, "Do not move slots"},
		{0, unread, 2, 2, Fine, "could not be read"},
		{0, unread, 1, 1, Warning, "no spare replica"},
	} {
		said := fmt.Sprintf("cluster_enabled:%d\r\nconnected_slaves:%d\r\nmin_slaves_good_slaves:%d", c.cluster, c.replicas, c.good)
		found, _ := checkMinReplicas(serverInfo{Info: layout.Info(said), minReplicas: c.setting})
		require.Equal(t, c.level, found.Level, c)
		require.Contains(t, found.Text+found.Advice, c.says, c)
	}
}

func TestServerIsNamedWithItsOwnVersion(t *testing.T) {
	for said, want := range map[string]string{
		"redis_version:7.2.4\r\nserver_name:valkey\r\nvalkey_version:9.1.0\r\n": "Valkey 9.1.0, role master.",
		"redis_version:8.8.0\r\n":                      "Redis 8.8.0, role master.",
		"redis_version:7.2.4\r\nserver_name:other\r\n": "other (compatible with Redis 7.2.4), role master.",
		"": "A server that does not report its version, role master.",
	} {
		found, _ := checkVersion(serverInfo{Info: layout.Info(said + "role:master\r\n")})
		require.Equal(t, Finding{Level: Fine, Text: want}, found)
	}
}

func TestOneLockIsCountedInTheSingular(t *testing.T) {
	require.Equal(t, "1 lock is held or waited for.", inUse(make([]locks.Lock, 1)))
	require.Equal(t, "2 locks are held or waited for.", inUse(make([]locks.Lock, 2)))
}

func TestOnlyAReplicaThatIsLateGetsAWarning(t *testing.T) {
	for line, want := range map[string]string{
		"state=online,offset=7,lag=1":      "up to date: 1.",
		"offset=7,lag=40":                  "up to date: 1.", // Kvrocks has no state, and its lag counts writes
		"state=online,offset=7,lag=2":      "not heard from the replica a:1 for 2s",
		"state=wait_bgsave,offset=0,lag=0": "a:1 has not finished its initial sync",
	} {
		found, _ := checkReplicas(serverInfo{Info: layout.Info("role:master\r\nconnected_slaves:1\r\nslave0:ip=a,port=1," + line), replicated: true})
		require.Contains(t, found.Text, want)
		require.Equal(t, strings.HasPrefix(want, "up to date"), found.Level == Fine, line)
	}
}

func TestBareCountOfReplicasIsBelievedUnlessASlotMoveCanRaiseIt(t *testing.T) {
	const cluster, redis84 = "\r\ncluster_enabled:1", "\r\nmem_cluster_slot_migration_output_buffer:0"
	const line = "\r\nslave0:ip=a,port=1,state=online,offset=7,lag=0"
	for said, want := range map[string]int{
		"connected_slaves:2":                            2,
		"connected_slaves:2" + cluster:                  2,
		"connected_slaves:2" + redis84:                  2,
		"connected_slaves:2" + cluster + redis84:        0,
		"connected_slaves:3" + line + cluster + redis84: 1,
	} {
		require.Len(t, serverInfo{Info: layout.Info(said)}.replicas(), want, said)
	}
}

func TestSentinelsGetAWarningUnlessMostAreAlive(t *testing.T) {
	require.Equal(t, Fine, judgeSentinels(3, 5).Level)
	for voters, want := range map[int]string{6: "If one more fails", 7: "All locks stop"} {
		found := judgeSentinels(3, voters)
		require.Equal(t, Warning, found.Level)
		require.Contains(t, found.Text, want)
	}
}

func TestDisk_FencedLocksAreOfferedInPlaceOfPersistence(t *testing.T) {
	found, _ := checkDisk(serverInfo{Info: "aof_enabled:0"})
	require.Contains(t, found.Text, "Java's fencing tokens are reused")
	require.Contains(t, found.Advice, "use fenced locks")
}

func TestReplicaThatIsListedTwiceIsAWarning(t *testing.T) {
	view := layout.View{Claims: []layout.Claim{{Master: "m", Slots: layout.SlotRange(0, 0)}}, Replicas: map[string][]layout.Peer{"m": {
		{Announced: "a:1", RunID: "x", Down: true}, {Announced: "b:1", RunID: "x"}, {Announced: "c:1", RunID: "y"},
		{Announced: "d:1"}, {Announced: "e:1"},
	}}}
	found := checkDuplicateReplicas(layout.PeersOf("m", []layout.View{view}, nil))
	require.Len(t, found, 1)
	require.Equal(t, Warning, found[0].Level)
	require.Contains(t, found[0].Text, "as b:1 and as a:1")
}
