package spring

import (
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
	file     *redissonyaml.File // the Redisson reader's file
	boot     release
	read     []string // the beginnings of the keys that were read
}

// Read reads what the Spring Boot starter of Redisson reads: a redisson.yaml in a key or in a
// file, or else the settings that Spring has for any client of Redis.
func Read(text string, into *redissonyaml.Reader) {
	r := starter{
		service:  load(properties.Files{Options: into.Options, Report: into.Report, Text: text}),
		redisson: into, file: &into.File,
	}
	if r.boot = releaseOf(r.SpringBoot, r.Report); r.Failed() {
		return
	}
	r.doubtGroups()
	r.read = []string{starterConfig, starterFile, sinceBoot3, beforeBoot3}
	if r.PropertyPrefix != "" && r.PropertyPrefix != onlyStarter {
		r.readOwnKeys()
	} else if !r.readRedissonOf(starterConfig, starterFile) {
		r.readWithoutRedisson()
	}
	if r.PropertyPrefix == "" && !r.Failed() {
		r.doubtOwnKeys()
	}
	r.readKeyPrefix()
	r.warnOfLock4jPrefix()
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
		if r.boot != 0 { // code that is older than the release may still read the other keys
			r.read = []string{starterConfig, starterFile, prefix}
		}
		if r.PropertyPrefix == "" {
			r.checkOwnKeys()
		}
		return
	}
	r.read = append(r.read, ownConfig, ownFile)
	if r.Failed() || r.readRedissonOf(ownConfig, ownFile) {
		return
	}
	for _, d := range slices.Backward(r.spring.Files) {
		if config, found := d.Mappings[ownConfig]; found {
			r.redisson.ReadMapping(d.Tree, config, r.spring)
			return
		}
	}
	if stems := r.ownStems(); len(stems) > 0 {
		if keys := r.ownKeysAt(stems[0]); len(keys.addresses) > 0 {
			r.Refuse(keys.addresses[0].Position, "is ignored by Redisson's starter, and no other key says where Redis is", r.adviseOwn(stems[0]))
			return
		}
	}
	prefix = sinceBoot3
	if r.boot.before(boot30) {
		prefix = beforeBoot3
	}
	r.FailIn("", &javafile.Fault{
		Field: "the configuration of Spring", Value: "does not say where Redis is", Sentence: true,
		Allowed: "it needs " + prefix + "host, .url, .cluster.nodes or .sentinel.nodes, or " + starterConfig +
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
	if p := r.spring.Get("redisson.key-prefix"); strings.TrimSpace(p.Text) != "" || !p.Known() {
		r.redisson.UnknownMapper(p.Position, "is "+javafile.Quote(p.Text)+", so Java code probably puts "+javafile.Quote(p.Text+":")+" before each name")
	}
}

// warnOfLock4jPrefix reports a prefix other than lock4j's default. It is no name mapper, because
// only @Lock4j applies it, so Go code must put it into those names. It is no doubt either: Go can't
// see whether the code does, so Strict would refuse right programs, and leave them no way out.
func (r *starter) warnOfLock4jPrefix() {
	switch p := r.spring.Get("lock4j.lock-key-prefix"); {
	case !p.Known():
		r.Warn(p.Position, "replaces \"lock4j\" at the start of each name that @Lock4j locks, but "+p.Unknown.What+"; "+p.Unknown.WayOut)
	case strings.TrimSpace(p.Text) != "" && p.Text != "lock4j":
		r.Warn(p.Position, "makes @Lock4j lock names that begin with "+javafile.Quote(p.Text+":")+
			" instead of \"lock4j:\"; Go does not add this prefix, so write it into these names in your code")
	}
}
