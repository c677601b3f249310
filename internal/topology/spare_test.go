package topology

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSpareDialsAreOnlyForTheHostOfACurrentMaster(t *testing.T) {
	t.Parallel()
	const own, other = "127.0.0.2", "127.0.0.3"
	servers := &Topology{}
	first, next := &Node{topology: servers}, &Node{topology: servers}
	servers.layout.Store(&routes{})
	require.True(t, next.wantsSpare(""), "any server can give the first layout")

	servers.layout.Store(single(first))
	require.True(t, first.wantsSpare(other), "any host can be the master")
	first.process.Host = own
	require.True(t, first.wantsSpare(own))
	require.False(t, first.wantsSpare(other))
	require.False(t, next.wantsSpare(""))

	servers.layout.Store(single(next))
	require.False(t, first.wantsSpare(own))
	require.True(t, next.wantsSpare(""))
}
