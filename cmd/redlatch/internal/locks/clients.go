package locks

import (
	"context"
	"maps"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/redlatch/redlatch/internal/clientname"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/topology"
)

// Client is the program that an owner belongs to.
type Client struct {
	Label   string `json:"label"`   // config.Config.OwnerLabel, or host and process
	Address string `json:"address"` // the address of one of the client's connections
}

// Clients are the clients that are connected to a server.
type Clients struct {
	Named  map[string]*Client // clients whose connection name contains their client id, by that id
	Others []Client           // clients without an id, one per name and host; Label is the connection's name

	// Complete is true if CLIENT LIST showed the tool's own connection, so the list can be trusted.
	// Behind a proxy, CLIENT LIST shows only the proxy's connections.
	Complete bool
	Uses     map[int]Use // the kinds of clients that use each database, by its number
}

// Use says which kinds of clients may be using one database. It covers only connections that have
// no client id in their name.
type Use struct {
	Java        bool // some connection may belong to a Java service
	DisguisedGo bool // some connection may belong to Redlatch with a custom ClientName
}

// withConnection returns u updated with one line of CLIENT LIST, for a connection without a client
// id. The field lib-name shows whether the client is Go or Java. That field needs Redis 7.2 and
// permission for CLIENT SETINFO. Without the field, note uses the protocol version: Redlatch uses
// RESP3, and Redisson uses RESP2 by default.
func (u Use) withConnection(line string) Use {
	if library := clientListField(line, "lib-name="); library == "rueidis" || library == "" && clientListField(line, "resp=") == "3" {
		u.DisguisedGo = u.DisguisedGo || clientListField(line, "name=") != ""
	} else {
		u.Java = true
	}
	return u
}

// serverConnection matches the connections of replicas and sentinels.
var serverConnection = regexp.MustCompile(` name=sentinel-[0-9a-f]+-(?:cmd|pubsub) | flags=[SM]`)

// ClientsOf reads a server's CLIENT LIST, which costs some microseconds per connection. If limit is
// positive and the server has more connections, ClientsOf returns an empty result.
func (s *Servers) ClientsOf(ctx context.Context, n *topology.Node, limit int64) (Clients, error) {
	clients := Clients{Named: make(map[string]*Client), Uses: make(map[int]Use)}
	if limit > 0 {
		var i layout.Info
		if err := s.Ask(ctx, n, Into(&i, AsInfo, "INFO", "clients")); err != nil || i.Number("connected_clients") > limit {
			return clients, err
		}
	}
	var list string
	if err := s.Ask(ctx, n, Into(&list, AsText, "CLIENT", "LIST")); err != nil {
		return clients, err
	}
	seen := make(map[Client]bool)
	for line := range strings.Lines(list) {
		name, address := clientListField(line, "name="), clientListField(line, "addr=")
		clients.Complete = clients.Complete || name == s.Config.ClientName
		if label, id, ok := clientname.Parse(name); ok {
			clients.Named[id] = &Client{label, address}
			continue
		}
		if name == s.Config.ClientName || serverConnection.MatchString(line) {
			continue
		}
		if db, err := strconv.Atoi(clientListField(line, "db=")); err == nil {
			clients.Uses[db] = clients.Uses[db].withConnection(line)
		}
		host, _, _ := net.SplitHostPort(address)
		if key := (Client{name, host}); !seen[key] {
			seen[key] = true
			clients.Others = append(clients.Others, Client{name, address})
		}
	}
	return clients, nil
}

// ClientOf returns the client of a lock's owner, or nil if the client is unknown or the server has
// too many connections to list.
func (s *Servers) ClientOf(ctx context.Context, name, owner string) *Client {
	n, err := s.Master(name)
	if err != nil {
		return nil
	}
	clients, _ := s.ClientsOf(ctx, n, maxConnectionsToList) // empty after an error
	return clients.Named[ClientID(owner)]
}

// AnyOfRedlatch reports whether a Redlatch client is connected. The connections that this tool uses
// to inspect locks do not count.
func (c Clients) AnyOfRedlatch() bool {
	_, tool := c.Named[toolID]
	return len(c.Named) > 1 || len(c.Named) == 1 && !tool
}

// markGone sets Gone for each holder whose client is not connected. Java's connections have no
// client id, so any connection without an id could belong to a Java holder. A Java holder is
// therefore marked only if there is no such connection.
func (c Clients) markGone(l *Lock) {
	for i, h := range l.Holders {
		l.Holders[i].Gone = c.Complete && !h.Ticket && h.Client == nil && (!h.mayBeJava() || len(c.Others) == 0)
	}
}

// clientListField returns the value of a field in a line of CLIENT LIST.
func clientListField(line, field string) string {
	for word := range strings.FieldsSeq(line) {
		if value, ok := strings.CutPrefix(word, field); ok {
			return value
		}
	}
	return ""
}

// maxConnectionsToList limits the cost of CLIENT LIST. If a server has more connections than this,
// the tool skips the command where it only needs client names for display.
const maxConnectionsToList = 250

// nameHolders fills in the clients of the locks' holders and waiters. It skips servers that refuse
// CLIENT LIST or have too many connections.
func (s *Servers) nameHolders(ctx context.Context, locks []Lock) {
	var mu sync.Mutex
	all := make(map[string]*Client)
	_, _ = s.EachMaster(func(n *topology.Node) error { // names are optional, so errors are ignored
		clients, err := s.ClientsOf(ctx, n, maxConnectionsToList)
		mu.Lock()
		defer mu.Unlock()
		maps.Copy(all, clients.Named)
		return err
	})
	for i := range locks {
		Clients{Named: all}.fillInClients(&locks[i])
	}
}

// fillInClients fills in the clients of a lock's holders and waiters. It skips tickets, because the
// client that made a ticket no longer holds the lock.
func (c Clients) fillInClients(l *Lock) {
	for i := range l.WaitList {
		l.WaitList[i].Client = c.Named[l.WaitList[i].ClientID]
	}
	for i := range l.Holders {
		if !l.Holders[i].Ticket {
			l.Holders[i].Client = c.Named[ClientID(l.Holders[i].Owner)]
		}
	}
}
