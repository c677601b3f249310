package spring

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
)

// serverSwitches has the key that turns off the settings from a server, by the scheme of its
// imports.
var serverSwitches = map[string]string{
	"nacos":        "spring.cloud.nacos.config.enabled",
	"configserver": "spring.cloud.config.enabled",
	"consul":       "spring.cloud.consul.config.enabled",
	"zookeeper":    "spring.cloud.zookeeper.config.enabled",
	"vault":        "spring.cloud.vault.enabled",
	"kubernetes":   "spring.cloud.kubernetes.config.enabled",
	"apollo":       "apollo.bootstrap.enabled",
}

// serverImport is an import from a server.
type serverImport struct {
	javafile.Position
	in     *properties.Document
	key    string // its switch
	wasOff bool   // when the import was read; a profile can still turn it on
}

func (r *service) isOff(key string) bool { return isOff(r.spring, key) }

func isOff(in *properties.Sources, key string) bool {
	p := in.Get(key)
	return p.Known() && strings.EqualFold(strings.TrimSpace(p.Text), "false")
}

const takesFromServer = "takes settings from a server, which may change those of Redis"

func (r *service) adviseFetching(key string) string {
	return "if it has none for Redis, set " + javafile.EnvName(key) + "=false in the environment; else " +
		r.Advise("Fetched", "give the server's text in FileOptions.Fetched")
}

// checkServerImports refuses those that are neither turned off nor fetched.
func (r *service) checkServerImports() {
	for _, i := range r.servers {
		if r.Fetched == "" && (!i.wasOff || !r.isOff(i.key)) {
			r.Refuse(i.Position, takesFromServer, r.adviseFetching(i.key))
		}
	}
}

// checkConfigServers is about the servers that bootstrap files name. with has those files. Without
// any, only Apollo's client fetches settings.
func (r *service) checkConfigServers(with *properties.Sources, bootstrap bool) {
	if r.Fetched != "" {
		return
	}
	names := with.Names()
	for _, scheme := range slices.Sorted(maps.Keys(serverSwitches)) {
		key := serverSwitches[scheme]
		if isOff(with, key) || !bootstrap && scheme != "apollo" {
			continue
		}
		prefix := strings.TrimSuffix(key, "enabled")
		if scheme != "configserver" { // the address is often given once for settings and discovery
			prefix = strings.TrimSuffix(prefix, "config.")
		}
		candidates := append(slices.Clone(names), prefix+"uri", prefix+"server-addr", prefix+"config.server-addr", key)
		for _, name := range candidates {
			if p := with.Get(name); strings.HasPrefix(name, prefix) && p.Text != "" {
				what := takesFromServer
				if bootstrap {
					what = "names a server from which bootstrap files take settings, which may change those of Redis"
				}
				r.Doubt(p.Position, what, r.adviseFetching(key))
				break
			}
		}
	}
}

// addFetched puts the text of a config server over the files. Whether it wins over the environment,
// and over the documents above its import, depends on how the service fetches it.
func (r *service) addFetched() {
	if r.Fetched == "" {
		return
	}
	rivals := &properties.Sources{Above: r.spring.Above, Env: r.spring.Env}
	for _, i := range r.servers {
		if above := r.spring.Files[slices.Index(r.spring.Files, i.in)+1:]; len(above) > len(rivals.Files) {
			rivals.Files = above
		}
	}
	docs := r.Parse(r.Fetched, "the fetched text", isFlatText(r.Fetched))
	fetched := &properties.Sources{Files: filter(docs, func(d *properties.Document) bool { return r.counts(d, r.active) })}
	r.spring.Files = slices.Concat(r.spring.Files, fetched.Files)
	for _, name := range fetched.Names() {
		own := r.spring.Words(properties.LookUpList(name, fetched.All()...))
		other := r.spring.Words(properties.LookUpList(name, rivals.All()...))
		if decidesPlace(name) && len(other) > 0 && !slices.Equal(properties.Texts(own), properties.Texts(other)) {
			r.Doubt(other[0].Position, "has another value in the fetched text, and either may win", "remove the one that loses in the Java service")
		}
	}
}

var firstKey = regexp.MustCompile(`(?m)^[ \t]*[^\s#!:=-][^\n:=]*([:=])`)

// isFlatText reports whether the first key of a text has "=" after it.
func isFlatText(text string) bool {
	m := firstKey.FindStringSubmatch(text)
	return len(m) > 1 && m[1] == "="
}

// decidesPlace reports whether a key may say where a lock is.
func decidesPlace(name string) bool {
	_, own := stemOf(name)
	return own || name == "redisson.key-prefix"
}
