package layout

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReplicasAreReadByTheNamesOfTheirFields(t *testing.T) {
	for name, format := range map[string]string{
		"Redis 7":       "ip=h,port=1,state=online,offset=%d,lag=%d",
		"Redis 8.8":     "ip=h,port=1,state=online,offset=%d,lag=%d,io-thread=0",
		"Valkey 9.1":    "ip=h,port=1,state=online,offset=%d,lag=%d,type=replica",
		"another order": "port=1,ip=h,rdb_state=none,max_lag=0,lag=%[2]d,base_offset=0,state=online,offset=%[1]d",
	} {
		info := func(offset, lag int) string {
			return "role:master\r\nconnected_slaves:1\r\nslave0:" + fmt.Sprintf(format, offset, lag) + "\r\n"
		}
		require.Equal(t, []Replica{{Address: "h:1", Online: true, Offset: 7, Lag: 9}}, ReadReplication(info(7, 9)).Replicas, name)
		require.Equal(t, 1, ReadRole(info(7, 1)).Replicas, name)
	}
}

func TestIdentityHasTheStrongestSignOfAReplica(t *testing.T) {
	for text, want := range map[string]Presence{
		"connected_slaves:0\r\nmaster_replid2:000":   Absent,
		"repl_backlog_active:1":                      Traces,
		"slave0:ip=h,port=0\r\nslave1:ip=h,port=0":   Absent,
		"repl_backlog_active:1\r\nmaster_replid2:ab": Promoted,
		"slave0:ip=h,port=0\r\nslave1:ip=h,port=10":  Present,
		"slave0:ip=0.0.0.0,port=0":                   Present,
		"connected_slaves:2\r\nmaster_replid2:ab":    Present,
	} {
		require.Equal(t, want, ReadIdentity("", text, time.Time{}).Replicas, text)
	}
}

func TestReplicasOfOtherServersAreRead(t *testing.T) {
	for text, want := range map[string][]Replica{
		"slave0:ip=h,port=1,offset=7,lag=30":       {{"h:1", true, 7, -1}}, // Kvrocks
		"connected_slaves:2\r\nslave_priority:100": {{"", true, 0, -1}, {"#1", true, 0, -1}},
		"slave0:ip=h,port=1,state=wait_bgsave,offset=0,lag=0\r\nslave1:ip=h,port=1,state=online,offset=9,lag=1": {{"h:1#1", true, 9, 1}, {"h:1", false, 0, 0}},
	} {
		require.Equal(t, want, ReadReplication(text).Replicas, text)
	}
}

func TestConnectionForACopyIsNoReplica(t *testing.T) {
	const copying = "\r\nslave0:ip=h,port=1,state=wait_bgsave,offset=0,lag=0,type=rdb-channel\r\n"
	const main = "slave1:ip=h,port=1,state=bg_transfer,offset=0,lag=0,type=main-channel\r\n"
	require.Equal(t, Replication{}, ReadReplication("connected_slaves:1"+copying))
	require.Equal(t, Replication{Replicas: []Replica{{Address: "h:1"}}}, ReadReplication("connected_slaves:2"+copying+main))
}

func TestSightingsNeverFall(t *testing.T) {
	var seen Sightings
	require.Equal(t, Unread, seen.Highest())
	for _, step := range [][2]Presence{{Absent, Absent}, {Promoted, Promoted}, {Absent, Promoted}, {Present, Present}} {
		seen.Note(step[0])
		require.Equal(t, step[1], seen.Highest())
	}
}

func TestOnlyALineWithAHostAndWithoutAPortIsATool(t *testing.T) {
	for address, want := range map[string]bool{
		"10.0.0.1:0": true, "[::1]:0": true, "backup:0": true,
		"10.0.0.1:10": false, "0.0.0.0:0": false, "[::]:0": false, ":0": false, "": false,
	} {
		require.Equal(t, want, IsTool(address), address)
	}
	require.Equal(t, 1, ReadRole("slave0:ip=h,port=0,state=online\r\nslave1:ip=h,port=1,state=online").Replicas)
}

func TestToolsAreTakenOutOfTheCountOfWAIT(t *testing.T) {
	for name, c := range map[string]struct {
		replicas, tools []int64
		acks, want      int
	}{
		"no tool":                 {[]int64{9, 5}, nil, 1, 1},
		"tool is ahead":           {[]int64{5}, []int64{9}, 1, 0},
		"tool is behind":          {[]int64{9}, []int64{5}, 1, 1},
		"tool never acknowledges": {[]int64{9}, []int64{0}, 1, 1},
		"replica has caught up":   {[]int64{9}, []int64{9}, 1, 1},
		"one of each":             {[]int64{9, 5}, []int64{9, 5}, 2, 1},
		"no offsets":              {[]int64{0, 0}, []int64{0}, 2, 1},
		"somebody has left since": {nil, []int64{9}, 2, 0},
	} {
		list := Replication{ToolOffsets: c.tools}
		for _, offset := range c.replicas {
			list.Replicas = append(list.Replicas, Replica{Offset: offset})
		}
		require.Equal(t, c.want, list.WithoutTools(c.acks), name)
	}
}
