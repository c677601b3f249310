package spring

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
	"github.com/redlatch/redlatch/config/internal/redissonyaml"
)

var prefixForm = regexp.MustCompile(`^[a-z\d][a-z\d-]*(\.[a-z\d][a-z\d-]*)*$`)

// readOwnKeys reads the custom keys under PropertyPrefix. They can embed or name a redisson.yaml,
// use common names such as host and port, or be the keys of a redisson.yaml.
func (r *starter) readOwnKeys() {
	at := javafile.Position{Key: "the property prefix"}
	stem := properties.Hyphenated(strings.TrimSuffix(r.PropertyPrefix, "."))
	if !prefixForm.MatchString(stem) {
		r.Wrong(at, javafile.Quote(r.PropertyPrefix), "a key prefix such as app.redis")
		return
	}
	if !strings.HasSuffix(stem, "-") {
		stem += "."
	}
	if r.readRedissonOf(stem+"config", stem+"file") {
		return
	}
	switch k := r.ownKeysAt(stem); {
	case len(k.addresses) > 0:
		r.readOwnServers(stem, k)
	case redissonyaml.HasFlat(stem, r.sources):
		r.redisson.ReadFlat(stem, r.sources)
	default:
		r.Refuse(at, javafile.Quote(r.PropertyPrefix)+" has no address, url, host or nodes under it",
			"check its spelling; if the service reads the server address from another key, set "+javafile.EnvName(stem+"address")+" in the environment")
	}
}

func (r *starter) readOwnServers(stem string, k ownKeys) {
	f, first := r.file, k.addresses[0]
	user, password := r.firstOf(stem, "username", "user"), r.firstOf(stem, "password")
	for _, p := range append([]properties.Property{k.port, k.database, k.master, user, password}, k.addresses...) {
		r.Sure(p.Position, p.Unknown)
	}
	if r.refusesConnectionString(stem, append([]properties.Property{k.port}, k.addresses...)...) {
		return
	}
	if k.conflicting.Key != "" {
		r.Refuse(k.conflicting.Position, "names different servers from "+first.String(),
			"remove the one that the Java service ignores, or set its environment variable to an empty value")
	}
	if r.Failed() {
		return
	}
	kind, scheme := r.ownKind(stem, k), r.readSpringTLS(stem)
	for _, p := range k.addresses {
		switch n := databaseOf(p.Text); {
		case n == "":
		case k.database.Key == "" && strings.HasPrefix(k.name, "ur"):
			k.database = properties.Property{Position: p.Position, Text: n}
		case n != cmp.Or(strings.TrimSpace(k.database.Text), "0"):
			r.Refuse(p.Position, "has a database after its port, which the service's code may or may not use",
				"set "+javafile.EnvName(stem+"database")+" to that number, or remove it from the address")
		}
		m := addressForm.FindStringSubmatch(p.Text)
		if p.Text = m[1] + m[2] + m[3]; !strings.Contains(p.Text, "://") {
			p.Text = scheme + p.Text
		}
		f.Addresses = append(f.Addresses, redissonyaml.Setting[string]{Position: p.Position, Value: p.Text})
	}
	if kind != cluster {
		r.readSpringDatabase(k.database)
	}
	r.readSpringLogIn(user, password)
	if kind == sentinel {
		r.redisson.ReadAs("masterName", k.master)
		r.redisson.ReadAs("sentinelUsername", r.firstOf(stem, "sentinel.username", "sentinel-username"))
		r.redisson.ReadAs("sentinelPassword", r.firstOf(stem, "sentinel.password", "sentinel-password"))
	}
	if !r.Failed() {
		f.Kind, f.Section = kind, first.Position
	}
}

var kindsByMode = map[string]string{"single": single, "standalone": single, "cluster": cluster, "sentinel": sentinel}

// ownKind returns the topology that the service's custom keys describe: single, cluster or
// sentinel.
func (r *starter) ownKind(stem string, k ownKeys) string {
	mode := r.firstOf(stem, "mode", "type")
	switch kind := kindsByMode[strings.ToLower(strings.TrimSpace(mode.Text))]; {
	case mode.Key != "" && kind == "":
		r.Wrong(mode.Position, javafile.Quote(mode.Text), "single, standalone, cluster or sentinel")
	case kind == cluster, kind == sentinel:
		return kind
	case kind == "" && (strings.HasPrefix(k.name, "sentinel") || k.master.Key != ""):
		return sentinel
	case kind == "" && (k.name == "cluster.nodes" || strings.EqualFold(r.setting(stem+"cluster").Text, "true")):
		return cluster
	case len(k.addresses) > 1, strings.Contains(k.name, "node"), strings.HasPrefix(k.name, "sentinel"):
		r.Refuse(k.addresses[0].Position, "is a list of servers, but no key specifies their topology",
			"set "+javafile.EnvName(stem+"mode")+" to cluster or sentinel in the environment")
	}
	return single
}
