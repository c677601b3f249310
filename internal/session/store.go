package session

import (
	"unique"

	"github.com/redlatch/redlatch/config"
)

// store identifies the data that a client works on, as far as its settings show. Two spellings of
// one server's address count as different stores, because only a request could tell that they are
// the same.
type store struct {
	servers  string
	database int
	// A proxy can choose the data by the login, or by the name in the TLS handshake.
	username, password, tlsName string
	// client is the client's id if a callback picks the server or the login. Callbacks can't be
	// compared, so such a client shares its store with no other.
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

// StoredKey defines "the same lock": a key in one store. It is equal (==) for resources with the
// same data in Redis, whatever their kinds and clients. A hold counts only for its own client.
type StoredKey struct {
	store unique.Handle[store]
	key   string
}

// StoredKey returns the store and the key that hold the resource's data. The resource must have a
// session.
func (r *Resource) StoredKey() StoredKey { return StoredKey{r.Session.store, r.Key} }
