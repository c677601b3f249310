package spring

import (
	"net"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
	"github.com/redlatch/redlatch/config/internal/redissonyaml"
)

// The keys that have a redisson.yaml, or name one.
const (
	starterConfig = "spring.redis.redisson.config"
	starterFile   = "spring.redis.redisson.file"
	// The starter does not know these. Services that have them read them by their own code.
	ownConfig = "spring.redisson.config"
	ownFile   = "spring.redisson.file"
)

// starter reads the keys that Redisson's starter reads.
type starter struct {
	*service
	redisson *redissonyaml.Reader
	file     *redissonyaml.File // that of redisson
}

// Read reads what the Spring Boot starter of Redisson reads: a redisson.yaml in a key or in a
// file, or else the settings that Spring has for any client of Redis.
func Read(text string, into *redissonyaml.Reader) {
	r := starter{load(text, into.Options, into.Report), into, &into.File}
	if r.Failed() {
		return
	}
	if !r.readRedissonOf(starterConfig, starterFile) {
		r.readWithoutRedisson()
	}
	r.readKeyPrefix()
}

func (r *starter) readWithoutRedisson() {
	if p, found := r.firstKey(starterConfig + "."); found {
		r.Refuse(p.Position, "is a key of its own to Spring, so the starter ignores it",
			`write "config: |", which makes a text of the lines below`)
		return
	}
	prefix := r.serversPrefix()
	if prefix != "" {
		r.readSpringServers(prefix)
		r.checkOwnKeys()
		return
	}
	if r.Failed() || r.readRedissonOf(ownConfig, ownFile) {
		return
	}
	for _, d := range slices.Backward(r.spring.Files) {
		if config, found := d.Mappings[ownConfig]; found {
			r.redisson.ReadMapping(d.Tree, config, r.spring)
			return
		}
	}
	r.FailIn("", &javafile.Fault{
		Field: "the configuration of Spring", Value: "does not say where Redis is", Sentence: true,
		Allowed: "it needs spring.data.redis.host, .url, .cluster.nodes or .sentinel.nodes, or " + starterConfig +
			" or .file. If a profile has them, " + r.adviseProfiles(),
	})
}

// firstKey returns a property of the files whose name has the prefix.
func (r *starter) firstKey(prefix string) (properties.Property, bool) {
	for _, d := range r.spring.Files {
		for _, p := range d.Properties {
			if strings.HasPrefix(javafile.PlainName(p.Key), prefix) {
				return p, true
			}
		}
	}
	return properties.Property{}, false
}

// checkOwnKeys refuses keys that the starter ignores, if they name other servers or another
// database. The service's own code probably makes its client of them.
func (r *starter) checkOwnKeys() {
	seen := map[string]bool{}
	for _, d := range slices.Backward(r.spring.Files) {
		for _, p := range d.Properties {
			name := javafile.PlainName(p.Key)
			if seen[name] || !strings.HasPrefix(strings.TrimPrefix(name, "spring."), "redisson.") {
				continue
			}
			seen[name] = true
			if r.namesOtherServers(name, r.spring.Resolved(p).Text) {
				r.Refuse(p.Position, "is ignored by Redisson's starter, and may name other servers or another database than "+
					r.file.Section.String(), "load a file that has only the keys that the Java service uses")
				return
			}
		}
	}
}

func (r *starter) namesOtherServers(name, text string) bool {
	last, _, _ := strings.Cut(name[strings.LastIndexByte(name, '.')+1:], "[")
	switch {
	case text == "":
		return false
	case name == ownConfig, name == ownFile:
		return true
	case last == "database":
		n, ok := springNumber(text)
		return !ok || n != r.file.Database.Value
	case last == "host", last == "port", strings.HasSuffix(last, "address"), strings.HasSuffix(last, "addresses"):
		return slices.ContainsFunc(strings.Split(text, ","), func(word string) bool {
			word = strings.TrimSpace(word)
			return word != "" && !slices.ContainsFunc(r.file.Addresses, func(a redissonyaml.Setting[string]) bool { return fits(a.Value, last, word) })
		})
	}
	return false
}

// fits reports whether the value of a key agrees with an address. Some keys have only a part of it.
func fits(address, key, text string) bool {
	address = hostPort(address)
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host, port = address, "6379"
	}
	return address == hostPort(text) || key == "host" && host == hostPort(text) || key == "port" && port == text
}

// hostPort returns an address without its scheme, and without the default port.
func hostPort(address string) string {
	if _, rest, isURL := strings.Cut(address, "://"); isURL {
		address = rest
	}
	return strings.TrimSuffix(address, ":6379")
}

// readRedissonOf reads the redisson.yaml that one key has or another names. It returns false if
// both are empty.
func (r *starter) readRedissonOf(configKey, fileKey string) bool {
	config, _ := properties.LookUp(configKey, r.spring.All()...)
	config, missing := r.spring.ResolveAll(config)
	scheme := schemeOf(config.Text)
	switch {
	case !r.Sure(config.Position, config.Unknown):
	case scheme == "classpath", scheme == "file": // so it was before Redisson 3.14
		r.readRedissonFile(r.setting(configKey))
	case len(missing) == 1 && config.Text == "${"+missing[0]+"}":
		r.setting(configKey) // reports it
	case strings.TrimSpace(config.Text) != "":
		r.redisson.ReadEmbedded(config, missing)
	default:
		file := r.setting(fileKey)
		if file.Text == "" {
			return r.Failed()
		}
		r.readRedissonFile(file)
	}
	return true
}

// readRedissonFile reads a file that Spring does not look into: it has Redisson's variables.
func (r *starter) readRedissonFile(p properties.Property) {
	if p.Text == "" {
		return
	}
	if text, found := r.Load(r.locate(p, false)); found {
		r.redisson.Read(text, r.locate(p, false))
	}
}

// readKeyPrefix reads a key that neither Spring nor Redisson knows. Project templates such as RuoYi
// make a mapper of it, each in its own way, and that replaces the mapper of the file.
func (r *starter) readKeyPrefix() {
	p, _ := properties.LookUp("redisson.key-prefix", r.spring.All()...)
	if p = r.spring.Resolved(p); strings.TrimSpace(p.Text) != "" || !p.Known() {
		r.redisson.UnknownMapper(p.Position, "is "+javafile.Quote(p.Text)+", so Java code probably puts "+javafile.Quote(p.Text+":")+" before each name")
	}
}
