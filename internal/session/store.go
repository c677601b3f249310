package session

import (
	"unique"

	"github.com/redlatch/redlatch/config"
)

// dataStoreID identifies the Redis data that a client works on, judged by the client's settings.
// Two spellings of one server's address give different ids, because only a request could tell that
// they are the same.
type dataStoreID struct {
	serverAddresses string
	database        int
	// The login and the TLS name count too, because a proxy can choose the data by them.
	username, password, tlsServerName string
	// clientID is set if a callback picks the server or the login. Callbacks can't be compared, so
	// such a client's dataStoreID equals no other.
	clientID string
}

func dataStoreIDOf(cfg *config.Config, clientID string) unique.Handle[dataStoreID] {
	if cfg.Dialer != nil || cfg.Credentials != nil {
		return unique.Make(dataStoreID{clientID: clientID})
	}
	s := dataStoreID{serverAddresses: cfg.Servers.String(), database: cfg.Database, username: cfg.Username, password: cfg.Password}
	if cfg.TLS != nil {
		s.tlsServerName = cfg.TLS.ServerName
	}
	return unique.Make(s)
}

// ResourceIdentity defines "the same lock": one key in one data store. Two resources with the same
// data in Redis have equal (==) identities, whatever their kinds and clients. But a hold counts
// only for its own client.
type ResourceIdentity struct {
	dataStore unique.Handle[dataStoreID]
	redisKey  string
}

// ResourceIdentity returns the resource's data store and key. The resource must have a session.
func (r *Resource) ResourceIdentity() ResourceIdentity {
	return ResourceIdentity{r.Session.dataStoreID, r.Key}
}
