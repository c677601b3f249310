package spring

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
)

// serverSwitches maps the import scheme of each kind of config server to the key that enables or
// disables that server.
var serverSwitches = map[string]string{
	"nacos":        "spring.cloud.nacos.config.enabled",
	"configserver": "spring.cloud.config.enabled",
	"consul":       "spring.cloud.consul.config.enabled",
	"zookeeper":    "spring.cloud.zookeeper.config.enabled",
	"vault":        "spring.cloud.vault.enabled",
	"kubernetes":   "spring.cloud.kubernetes.config.enabled",
	"apollo":       "apollo.bootstrap.enabled",
}

// serverImport is an import from a config server.
type serverImport struct {
	javafile.Position
	in     *properties.Document
	key    string // the key that enables or disables the server
	wasOff bool   // the import was optional and disabled when read; a profile can still enable it
}

func isOff(in *properties.Sources, key string) bool {
	p := in.Get(key)
	return p.Known() && strings.EqualFold(strings.TrimSpace(p.Text), "false")
}

const takesFromServer = "loads settings from a server, which may change the Redis settings"

func (r *service) adviseFetching(key string) string {
	return "if the server has no Redis settings, set " + javafile.EnvName(key) + "=false in the environment; otherwise " +
		r.Advise("Fetched", "pass the server's response in FileOptions.Fetched")
}

// checkServerImports adds a fault for each enabled import from a config server, unless the caller
// has supplied FileOptions.Fetched.
func (r *service) checkServerImports() {
	for _, i := range r.servers {
		if r.Fetched == "" && (!i.wasOff || !isOff(r.sources, i.key)) {
			r.Refuse(i.Position, takesFromServer, r.adviseFetching(i.key))
		}
	}
}

// checkConfigServers adds a doubt for each config server that the service may contact without an
// import. The sources in "with" include the bootstrap files. Only Apollo's client works without a
// bootstrap file.
func (r *service) checkConfigServers(with *properties.Sources, bootstrap bool) {
	if r.Fetched != "" {
		return
	}
	for _, scheme := range slices.Sorted(maps.Keys(serverSwitches)) {
		key := serverSwitches[scheme]
		if isOff(with, key) || !bootstrap && scheme != "apollo" {
			continue
		}
		prefix := strings.TrimSuffix(key, "enabled")
		if scheme != "configserver" { // configuration and service discovery often share one address key
			prefix = strings.TrimSuffix(prefix, "config.")
		}
		candidates := append(with.NamesWith(prefix), prefix+"uri", prefix+"server-addr", prefix+"config.server-addr", key)
		for _, name := range candidates {
			if p := with.Get(name); strings.HasPrefix(name, prefix) && p.Text != "" {
				what := takesFromServer
				if bootstrap {
					what = "names a server from which bootstrap files load settings, which may change the Redis settings"
				}
				r.Doubt(p.Position, what, r.adviseFetching(key))
				break
			}
		}
	}
}

// addFetched adds the config server's properties, which override the files. In Java, their
// precedence depends on how the service fetches them. So addFetched adds a doubt if they conflict
// with the environment, or with a document that overrides the importing document.
func (r *service) addFetched() {
	if r.Fetched == "" {
		return
	}
	rivals := r.sources.WithFiles(nil)
	for _, i := range r.servers {
		if above := r.sources.Files[slices.Index(r.sources.Files, i.in)+1:]; len(above) > len(rivals.Files) {
			rivals.Files = above
		}
	}
	docs := r.Parse(r.Fetched, "the fetched text", isFlatText(r.Fetched))
	fetched := &properties.Sources{Files: filter(docs, func(d *properties.Document) bool { return r.isActive(d, r.active) }), Budget: r.Budget}
	r.sources.Files = slices.Concat(r.sources.Files, fetched.Files)
	for _, name := range fetched.NamesWith("redis") {
		if !affectsLockIdentity(name) {
			continue
		}
		own := r.sources.Words(properties.LookUpList(name, fetched.All()...))
		other := r.sources.Words(properties.LookUpList(name, rivals.All()...))
		if len(other) > 0 && !slices.Equal(properties.Texts(own), properties.Texts(other)) {
			r.Doubt(other[0].Position, "has a different value in the fetched text, and either may take precedence", "remove the one that the Java service does not use")
		}
	}
}

var firstKey = regexp.MustCompile(`(?m)^[ \t]*[^\s#!:=-][^\n:=]*([:=])`)

// isFlatText reports whether a text is in the .properties format: its first key is followed by "=".
func isFlatText(text string) bool {
	m := firstKey.FindStringSubmatch(text)
	return len(m) > 1 && m[1] == "="
}

// affectsLockIdentity reports whether a key may select the server, the database or the prefix of
// lock names.
func affectsLockIdentity(name string) bool {
	_, own := stemOf(name)
	return own || name == "redisson.key-prefix"
}
