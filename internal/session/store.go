package session

import (
	"unique"

	"github.com/redlatch/redlatch/config"
)

// dataStoreID identifies the Redis data that a client works on, judged by the client's settings.
// Two spellings of one server's address give different ids, because only a request could tell that
// they are the same.
type store struct {
	servers  string
	database int
	// The login and the TLS name count too, because a proxy can choose the data by them.
	username, password, tlsName string
	// clientID is set if a callback picks the server or the login. Callbacks can't be compared, so
	// such a client's dataStoreID equals no other.
	client string
}

func storeOf(cfg *config.Config, clientID string) unique.Handle[store] {
	if cfg.Dialer != nil || cfg.Credentials != nil {
		return unique.Make(store{client: clientID})
	}
	s := store{servers: cfg.Servers.String(), database: cfg.Database, username: cfg.Username, password: cfg.Password}
	if cfg.TLS != nil {
		s.tlsName = cfg.TLS.ServerName
	}
	return unique.Make(s)
}

// ResourceIdentity defines "the same lock": one key in one data store. Two resources with the same
// data in Redis have equal (==) identities, whatever their kinds and clients. But a hold counts
// only for its own client.
type StoredKey struct {
	store unique.Handle[store]
	key   string
}

// ResourceIdentity returns the resource's data store and key. The resource must have a session.
func (r *Resource) StoredKey() StoredKey { return StoredKey{r.Session.store, r.Key} }
