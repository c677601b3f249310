package topology

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

func TestOnlyNamesAreLookedUpAgain(t *testing.T) {
	for address, want := range map[string]string{
		"redis://redis.example:6379": "redis.example",
		"localhost:6379":             "localhost",
		"redis://127.0.0.1:6379":     "",
		"redis://[::1]:6379":         "",
		"redis+uds:///run/redis":     "",
		"redis+uds:///run/redis:1":   "",
	} {
		top := &Topology{cfg: config.Config{Servers: config.Single(address)}}
		n := &Node{topology: top, address: top.seeds()[0]}
		require.Equal(t, want, n.hostName(), address)
	}
}

func TestNameHasMovedWhenTwoAnswersInARowHaveNoneOfItsHosts(t *testing.T) {
	old, other, elsewhere := netip.MustParseAddr("127.10.0.1"), netip.MustParseAddr("127.10.0.2"), netip.MustParseAddr("127.10.0.3")
	watch := nameWatch{}
	for i, c := range []struct {
		hosts []netip.Addr
		moved bool
	}{
		{nil, false},
		{[]netip.Addr{old, other}, false},
		{[]netip.Addr{elsewhere}, false},
		{[]netip.Addr{elsewhere, other}, false},
		{[]netip.Addr{elsewhere}, false},
		{nil, false},
		{[]netip.Addr{elsewhere}, true},
	} {
		require.Equal(t, c.moved, watch.moved(c.hosts), "answer %d", i)
	}
}
