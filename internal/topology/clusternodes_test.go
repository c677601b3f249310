package topology

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClusterNodesAreRead(t *testing.T) {
	reply := strings.Join([]string{
		"txt:aa 127.0.0.1:7001@17001,host-a myself,master - 0 0 5 connected 0-5460 5462 [5463->-bb] [93-<-bb]",
		"bb 127.0.0.1:7002@17002 master - 0 1 7 connected 5461 5463-16383",
		"cc 127.0.0.1:7003@17003 slave aa 0 1 5 connected",
		"dd ::1:7004@17004 master,fail - 1 1 9 disconnected",
		"ee :0@0 master,noaddr - 1 1 9 disconnected 1-2",
		"ff 127.0.0.1:7006@17006 handshake - 0 0 0 connected",
	}, "\n") + "\n"
	nodes, err := readClusterNodes(reply, "127.0.0.1:7001")
	require.NoError(t, err)
	slots := func(ranges ...slotSet) (all slotSet) {
		for _, r := range ranges {
			all.add(r)
		}
		return all
	}
	at := func(id, address string, epoch uint64, master bool, ranges ...slotSet) clusterNode {
		return clusterNode{id: id, address: address, redirect: address, epoch: epoch, self: id == "aa", master: master, slots: slots(ranges...)}
	}
	first := at("aa", "127.0.0.1:7001", 5, true, slotRange(0, 5460), slotRange(5462, 5462))
	first.name = "host-a:7001"
	replica, failed := at("cc", "127.0.0.1:7003", 5, false), at("dd", "[::1]:7004", 9, true)
	replica.follows, failed.failed = "aa", true
	require.Equal(t, []clusterNode{
		first,
		at("bb", "127.0.0.1:7002", 7, true, slotRange(5461, 5461), slotRange(5463, 16383)),
		replica,
		failed,
		at("ee", "", 9, true, slotRange(1, 2)),
	}, nodes)
}

// A server that was never told its address does not know it: it is where it was asked.
func TestServerWithoutAnAddressIsTheOneThatWasAsked(t *testing.T) {
	nodes, err := readClusterNodes("aa :7001@17001 myself,master - 0 0 1 connected 0-16383\n", "redis.example:7001")
	require.NoError(t, err)
	require.Equal(t, "redis.example:7001", nodes[0].address)
	require.True(t, nodes[0].unnamed)
}

func TestClusterNodeHasItsAddressAndItsName(t *testing.T) {
	nodes, err := readClusterNodes("aa 127.0.0.1:7001@17001,host-a,shard-id=cc master - 0 0 1 connected 0-16383\n", "127.0.0.1:1")
	require.NoError(t, err)
	require.Equal(t, "127.0.0.1:7001", nodes[0].address)
	require.Equal(t, "host-a:7001", nodes[0].name)
}

func TestBadClusterNodesAreAnError(t *testing.T) {
	for _, reply := range []string{
		"",
		"aa 127.0.0.1:7001@17001 master - 0 0",
		"aa 127.0.0.1 master - 0 0 1 connected 0-5",
		"aa 127.0.0.1:7001@17001 master - 0 0 x connected 0-5",
		"aa 127.0.0.1:7001@17001 master - 0 0 1 connected 5-4",
		"aa 127.0.0.1:7001@17001 master - 0 0 1 connected 0-16384",
		"aa 127.0.0.1:7001@17001 master - 0 0 1 connected x",
		strings.Repeat("aa 127.0.0.1:7001@17001 slave bb 0 0 1 connected\n", maxNodes+1),
	} {
		_, err := readClusterNodes(reply, "127.0.0.1:1")
		require.ErrorContains(t, err, "CLUSTER NODES", reply)
	}
}
