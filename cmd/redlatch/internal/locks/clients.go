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
	Address string `json:"address"` // of one of its connections
}

// Clients are the clients that are connected to a server.
type Clients struct {
	Named  map[string]*Client // by the id in the owner fields; only those that say it
	Others []Client           // the others, once for each name and host; the label is the connection's name

	// Complete says that the list shows the clients by their names. A proxy shows its own connections.
	Complete bool
	Uses     map[int]Use // by database
}

// Use says which connections a database has, apart from those that name their client.
type Use struct {
	Java        bool // one can be of a Java service
	DisguisedGo bool // one can be of Redlatch with a ClientName of its own
}

// note adds a line of CLIENT LIST that names no client. Redlatch speaks RESP3, and Redisson RESP2
// unless it is told otherwise. The server knows the library only since Redis 7.2, and only if the
// user may say it.
func (u Use) note(line string) Use {
	if library := wordOf(line, "lib-name="); library == "rueidis" || library == "" && wordOf(line, "resp=") == "3" {
		u.DisguisedGo = u.DisguisedGo || wordOf(line, "name=") != ""
	} else {
		u.Java = true
	}
	return u
}

// ofServer matches the connections of replicas and sentinels.
var ofServer = regexp.MustCompile(` name=sentinel-[0-9a-f]+-(?:cmd|pubsub) | flags=[SM]`)

// ClientsOf reads CLIENT LIST of a server. With limit above 0 it does so only if there are not more
// connections, because the server needs some microseconds for each.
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
		name, address := wordOf(line, "name="), wordOf(line, "addr=")
		clients.Complete = clients.Complete || name == s.Config.ClientName
		if label, id, ok := clientname.Parse(name); ok {
			clients.Named[id] = &Client{label, address}
			continue
		}
		if name == s.Config.ClientName || ofServer.MatchString(line) {
			continue
		}
		if db, err := strconv.Atoi(wordOf(line, "db=")); err == nil {
			clients.Uses[db] = clients.Uses[db].note(line)
		}
		host, _, _ := net.SplitHostPort(address)
		if key := (Client{name, host}); !seen[key] {
			seen[key] = true
			clients.Others = append(clients.Others, Client{name, address})
		}
	}
	return clients, nil
}

// ClientOf returns the client of an owner of a lock, if the server tells it at little cost.
func (s *Servers) ClientOf(ctx context.Context, name, owner string) *Client {
	n, err := s.Master(name)
	if err != nil {
		return nil
	}
	clients, _ := s.ClientsOf(ctx, n, fewConnections) // empty after an error
	return clients.Named[ClientID(owner)]
}

// AnyOfRedlatch says whether a client is connected that can take locks. The tool's own can't.
func (c Clients) AnyOfRedlatch() bool {
	_, tool := c.Named[toolID]
	return len(c.Named) > 1 || len(c.Named) == 1 && !tool
}

// markGone notes which holders have no connection. The connections of Java services do not say
// whose they are, so their owners are gone only if there is none.
func (c Clients) markGone(l *Lock) {
	for i, h := range l.Holders {
		l.Holders[i].Gone = c.Complete && !h.Ticket && h.Client == nil && (OfRedlatch(h.Owner) || len(c.Others) == 0)
	}
}

// wordOf returns the value of a field in a line of CLIENT LIST.
func wordOf(line, field string) string {
	for word := range strings.FieldsSeq(line) {
		if value, ok := strings.CutPrefix(word, field); ok {
			return value
		}
	}
	return ""
}

// fewConnections is up to how many connections CLIENT LIST is sent only to show names.
const fewConnections = 250

// nameHolders adds to the locks which clients hold them. Servers that do not say it, or have too
// many connections for it, are left out.
func (s *Servers) nameHolders(ctx context.Context, locks []Lock) {
	var mu sync.Mutex
	all := make(map[string]*Client)
	_, _ = s.EachMaster(func(n *topology.Node) error { // the names are an extra
		clients, err := s.ClientsOf(ctx, n, fewConnections)
		mu.Lock()
		defer mu.Unlock()
		maps.Copy(all, clients.Named)
		return err
	})
	for i := range locks {
		Clients{Named: all}.name(&locks[i])
	}
}

// name adds to the holders and the line which clients they are. A ticket has the id of the client
// that made it, but that one has the lock no more.
func (c Clients) name(l *Lock) {
	for i := range l.Line {
		l.Line[i].Client = c.Named[l.Line[i].ClientID]
	}
	for i := range l.Holders {
		if !l.Holders[i].Ticket {
			l.Holders[i].Client = c.Named[ClientID(l.Holders[i].Owner)]
		}
	}
}
