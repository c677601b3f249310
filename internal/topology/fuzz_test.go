package topology

import (
	"fmt"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// Whatever servers say of the layout, Open ends, and a client that it returns knows a master.
func FuzzDiscovery(f *testing.F) {
	nodes := "aa 127.0.0.1:7001@17001,host-a myself,master - 0 0 5 connected 0-5460 5462 [5463->-bb]\n" +
		"bb :7002@17002 master,fail - 1 1 9 disconnected 5461\ncc ::1:7003@17003 slave aa 0 1 5 connected\n"
	f.Add(uint8(0), fmt.Sprintf("=%d\r\ntxt:%s\r\n", len("txt:"+nodes), nodes), "")
	f.Add(uint8(1), "*2\r\n+config-epoch\r\n:3\r\n*2\r\n+127.10.0.1\r\n+6379\r\n*1\r\n*6\r\n+runid\r\n+a\r\n+ip\r\n+h\r\n+port\r\n+1\r\n+id\r\n", "+role:master\r\n")
	f.Add(uint8(2), "", "+role:master\r\n")
	f.Fuzz(func(t *testing.T, mode uint8, layout, role string) {
		address := redistest.Pretend(t, func(word string) (string, bool) {
			switch word {
			case "CLUSTER", "SENTINEL":
				return layout, true
			case "INFO":
				return role, true
			default:
				return ":1\r\n", false
			}
		})
		servers := []config.Servers{config.Cluster(address), config.Sentinel("m", address), config.Replicated(address)}[mode%3]
		cfg, err := config.Config{
			Servers: servers, Timeout: 50 * time.Millisecond, ConnectTimeout: time.Second,
			NATMapper: func(string) string { return address }, // no other server is asked
		}.WithDefaults()
		require.NoError(t, err)
		began := time.Now()
		if top, err := Open(t.Context(), cfg, Options{Log: slog.New(slog.DiscardHandler)}); err == nil {
			require.NotEmpty(t, top.Masters())
			top.Close()
		}
		require.Less(t, time.Since(began), time.Minute)
	})
}

// Whatever two nodes say of their cluster, there is a decision, and each slot has one master or
// none.
func FuzzClusterNodes(f *testing.F) {
	f.Add("aa h:1@2 myself,master - 0 0 5 connected 0-5460 5462 [5463->-bb]\nbb :2@3 master - 0 1 7 connected 5461\n",
		"aa h:1@2 master - 0 0 5 connected 0-5460\nbb h:2@3 myself,master - 0 1 8 connected 1 5461\n")
	f.Add("aa h:1@2,known myself,master - 0 0 5 connected 0-5460\n", "bb h:2@3,unknown myself,master - 0 1 8 connected 5461\n")
	conn.ReplaceDNS(func(host string) []netip.Addr {
		if host == "known" {
			return []netip.Addr{netip.MustParseAddr("127.0.0.1")}
		}
		return nil
	})
	f.Cleanup(func() { conn.ReplaceDNS(nil) })
	f.Fuzz(func(t *testing.T, one, two string) {
		top := &Topology{cfg: config.Config{Servers: config.Cluster("h:1", "h:2")}, life: t.Context()}
		top.cluster = &clusterDiscovery{topology: top}
		var known *layout.Evidence
		for i, text := range []string{one, two, one} {
			v, err := top.cluster.readView(text, []string{"h:1", "h:2", "h:1"}[i])
			if err != nil {
				continue
			}
			now := time.Now()
			next, err := known.Next(layout.Scan[layout.View]{Replies: []layout.View{v}, Began: now, Ended: now, Configured: 2, Complete: true}, 0)
			require.True(t, next != nil || err != nil)
			if next == nil {
				continue
			}
			known = next
			for _, master := range known.Draft.Slots {
				require.LessOrEqual(t, int(master), len(known.Draft.Masters))
			}
		}
	})
}
