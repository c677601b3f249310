//go:build spring

package spring

import (
	"fmt"
	"math/rand/v2"
	"path"
	"strconv"
	"strings"
)

// setting is a key with one value, or with a list.
type setting struct {
	key    string
	values []string
}

// generator makes one service. Each source sets some keys to values of its own, so that any mistake
// in the order of the sources shows.
type generator struct {
	*rand.Rand
	service
	release
	imports bool
	options []setting // of the JVM
	form    string    // how the service names its servers
	last    int       // makes each value another one
}

var profileNames = []string{"dev", "prod", "eu"}

func (g *generator) chance(percent int) bool    { return g.IntN(100) < percent }
func (g *generator) oneOf(all ...string) string { return all[g.IntN(len(all))] }

func (g *generator) next(format string) string {
	g.last++
	return fmt.Sprintf(format, g.last)
}

func one(key, value string) setting { return setting{key, []string{value}} }

func generate(r release, seed, n uint64) service {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, n)), release: r}
	g.Name, g.Files, g.System = fmt.Sprintf("service %d of seed %d", n, seed), map[string]string{}, map[string]string{}
	g.form = g.oneOf("host", "host", "host", "url", "cluster", "sentinel", "text", "file")
	g.unpacked, g.imports = g.chance(20), g.chance(60)
	name := "application"
	if g.chance(12) {
		name = "orders"
	}
	g.Load = name + g.oneOf(".yml", ".yml", ".yaml", ".properties")
	g.findFiles(name)
	if g.imports {
		for _, imported := range importable {
			extension := path.Ext(imported)
			g.file(imported, g.settings(30))
			for _, profile := range profileNames {
				if g.chance(25) {
					g.file(strings.TrimSuffix(imported, extension)+"-"+profile+extension, g.settings(30))
				}
			}
		}
	}
	g.file(g.Load, append(g.settings(100), g.chooseProfiles()...))
	for _, folder := range []string{"", "config/"} {
		for _, profile := range []string{"", "-dev", "-prod", "-eu", "-default"} {
			for _, extension := range []string{".yml", ".yaml", ".properties"} {
				if file := folder + name + profile + extension; file != g.Load && g.chance(15) {
					g.file(file, g.settings(30))
				}
			}
		}
	}
	for _, s := range g.settings(8) {
		g.atStart(s)
	}
	g.setJVMOptions()
	return g.service
}

// findFiles tells Spring where its files are.
func (g *generator) findFiles(name string) {
	if name != "application" {
		g.atStart(one("spring.config.name", g.oneOf(name, name, name, "other,"+name)))
	} else if g.chance(3) {
		g.atStart(one("spring.config.name", "other"))
		g.Files["other.properties"], g.Refused = g.keys+"host=other.test\n", "another name"
	}
	if g.chance(15) {
		key := g.oneOf("location", "location", "additional-location", "import")
		g.atStart(one("spring.config."+key, g.oneOf("", "file:", "optional:file:")+"{folder}/"+g.Load))
		g.unpacked = true
		if key != "location" || g.imports {
			g.Refused = "a file may be reached in two ways"
		}
	}
}

// atStart gives a setting to the service as a variable, or as an option of the JVM.
func (g *generator) atStart(s setting) {
	value := strings.Join(s.values, ",")
	if g.chance(60) || strings.ContainsAny(value, "\n\"") {
		name := strings.ToUpper(strings.NewReplacer(".", "_", "-", g.oneOf("", "_")).Replace(s.key))
		g.Env = append(g.Env, name+"="+value)
		return
	}
	g.options = append(g.options, one(s.key, value))
}

// setJVMOptions puts the options into a variable that the JVM reads, or into one that only a start
// script may pass on.
func (g *generator) setJVMOptions() {
	variable := g.oneOf("JAVA_TOOL_OPTIONS", "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS", "JAVA_OPTS")
	// A service that is not told the name of its files would read none.
	passedOn := variable != "JAVA_OPTS" || g.chance(50) || !strings.HasPrefix(g.Load, "application")
	words := []string{"-Xmx1g"}
	for _, s := range g.options {
		words = append(words, "-D"+s.key+`="`+s.values[0]+`"`)
		if passedOn {
			g.System[s.key] = s.values[0]
		}
		if variable == "JAVA_OPTS" {
			g.Refused = "only a script reads the variable"
		}
	}
	g.Env = append(g.Env, variable+"="+strings.Join(words, " "))
}

// chooseProfiles names profiles in any of the ways, and returns the keys for the first file.
func (g *generator) chooseProfiles() (all []setting) {
	some := func() (names []string) {
		for _, i := range g.Perm(len(profileNames))[:1+g.IntN(2)] {
			names = append(names, profileNames[i])
		}
		return names
	}
	if g.chance(25) {
		g.Profiles = some()
	}
	for _, key := range []string{"active", "include", "default", "group.prod"} {
		percent := 15
		if key == "active" {
			percent = 35
		}
		if g.chance(percent) {
			g.atStart(setting{"spring.profiles." + key, some()})
		}
		if g.chance(percent) {
			all = append(all, setting{"spring.profiles." + key, some()})
		}
	}
	return all
}

// importable are the files that documents import, also several times and in a circle.
var importable = []string{"imported.yml", "more/shared.properties", "more/deep.yml"}

// importsOf returns the imports of one document of a file, if it gets any.
func (g *generator) importsOf(file string) []setting {
	if !g.imports || !g.chance(35) {
		return nil
	}
	scheme := g.oneOf("classpath:", "classpath:/")
	if g.unpacked {
		scheme = g.oneOf("file:", "file:./")
	}
	var places []string
	for range 1 + g.IntN(2) {
		name := g.oneOf(importable...)
		switch {
		case g.chance(12):
			places = append(places, "optional:"+scheme+g.oneOf("application-dev.yml", "application-prod.properties"))
			if g.unpacked {
				g.Refused = "a file may be reached in two ways"
			}
		case g.chance(2):
			places, g.Refused = append(places, "optional:"+name), "it may not be beside the file"
		case path.Dir(name) == path.Dir(file) && file != importable[0] && !strings.HasPrefix(file, "imported-") && g.chance(50):
			places = append(places, path.Base(name))
		default:
			places = append(places, g.oneOf("", "optional:")+scheme+g.oneOf(name, name, "${NOT_SET:"+name+"}"))
		}
	}
	return []setting{{"spring.config.import", places}}
}

// settings returns each key of the service's form with a chance.
func (g *generator) settings(percent int) (some []setting) {
	host := g.next("h%d.test")
	all := []setting{one("locks.server-name", g.next("own%d.test")), one("locks.db", strconv.Itoa(g.IntN(16)))}
	server := g.oneOf(host, host, "${locks.server-name}", "${NOT_SET:"+host+"}", "${NOT_SET:${locks.server-name:x}}")
	database := g.oneOf(strconv.Itoa(g.IntN(16)), "${locks.db:0}")
	password := g.next(g.oneOf("pw%d", "a+b %d", "#%d: x", "%d", "p@ss'%d", `a\%d`, "0%d"))
	nodes := []string{server + ":7000", g.next("n%d.test:7001")}[:1+g.IntN(2)]
	redisson := "singleServerConfig:\n  address: \"redis%s://%s:7000\"\n  database: %s\n  password: %s\n"
	if g.prefixMapper && g.chance(50) {
		redisson += "nameMapper: !<org.redisson.config.PrefixNameMapper> {prefix: \"" + g.oneOf("shop:", "app:") + "\"}\n"
	}
	all = append(all, one(g.keys+g.tlsKey, g.oneOf("true", "false", "false", "on")))
	switch g.form {
	case "url":
		g.Refused = "the starter may ignore a URL"
		all = append(all, one(g.keys+"url", "redis://"+g.oneOf("", "pw@", ":a+b@", "app:a%2Fb@")+server+":7000"+g.oneOf("", "", "/3")))
	case "cluster":
		all = append(all, setting{g.keys + "cluster.nodes", nodes})
	case "sentinel":
		all = append(all, setting{g.keys + "sentinel.nodes", nodes}, one(g.keys+"sentinel.master", g.next("m%d")),
			one(g.keys+"sentinel.password", g.next("watch%d")))
	case "text":
		all = append(all, one("spring.redis.redisson.config", fmt.Sprintf(redisson, g.oneOf("", "s"), server, database, g.next("pw%d"))))
	case "file":
		name := g.next("redisson-%d.yaml")
		g.Files[name] = fmt.Sprintf(redisson, g.oneOf("", "s"), "${NOT_SET:-"+host+"}", strconv.Itoa(g.IntN(16)), g.next("pw%d"))
		all = append(all, one("spring.redis.redisson.file", map[bool]string{false: "classpath:", true: "file:"}[g.unpacked]+name))
	}
	if g.form != "url" || g.chance(30) {
		all = append(all, one(g.keys+"host", server), one(g.keys+"port", strconv.Itoa(7000+g.IntN(99))),
			one(g.keys+"database", database), one(g.keys+"username", g.next("user%d")), one(g.keys+"password", password))
	}
	for _, s := range all {
		if g.chance(percent) {
			some = append(some, s)
		}
	}
	return some
}

// file writes a file with these settings in its first document, and perhaps with further documents.
func (g *generator) file(name string, first []setting) {
	write, separator := g.yaml, g.oneOf("---\n", "--- # more\n", "\n---\n\n")
	if strings.HasSuffix(name, ".properties") {
		write, separator = g.properties, g.oneOf("#---\n", "!---\n", "\n#---\n\n")
	}
	var text strings.Builder
	text.WriteString(write(append(append(first, g.importsOf(name)...), one("info.version", "@project.version@"))))
	for g.chance(45) {
		more := append(append(g.settings(30), g.importsOf(name)...), one("info.other", "${NOT_SET}"))
		if g.chance(75) {
			condition := g.oneOf("dev", "prod", "eu", "default", "!dev", "prod & eu", "dev | eu", "dev,prod", "!(dev | prod) & eu")
			more = append(more, one("spring.config.activate.on-profile", condition))
		}
		text.WriteString(separator + write(more))
	}
	g.Files[name] = strings.ReplaceAll(text.String(), "\n", g.oneOf("\n", "\n", "\r\n"))
}

func (g *generator) properties(all []setting) string {
	var text strings.Builder
	escape := strings.NewReplacer(`\`, `\\`, "\n", `\n`, ":", g.oneOf(":", `\:`), ",", g.oneOf(",", ",\\\n   "))
	for _, s := range all {
		equals := g.oneOf("=", "=", " = ", ": ", " ")
		if len(s.values) == 1 || g.chance(50) {
			text.WriteString(s.key + equals + escape.Replace(strings.Join(s.values, ",")) + "\n")
			continue
		}
		for i, value := range s.values {
			fmt.Fprintf(&text, "%s[%d]%s%s\n", s.key, i, equals, escape.Replace(value))
		}
	}
	return text.String()
}

func (g *generator) yaml(all []setting) string { return g.mapping(all, "") }

// mapping writes keys with dots, or nested, or both.
func (g *generator) mapping(all []setting, indent string) string {
	var text strings.Builder
	var heads []string
	below := map[string][]setting{}
	for _, s := range all {
		head, rest, dotted := strings.Cut(s.key, ".")
		if !dotted || g.chance(25) {
			key := strings.Replace(s.key, "server-name", g.oneOf("server-name", "serverName", "server_name"), 1)
			text.WriteString(indent + key + ":" + g.yamlValue(s.values, indent+"  "))
			continue
		}
		if below[head] == nil {
			heads = append(heads, head)
		}
		below[head] = append(below[head], setting{rest, s.values})
	}
	for _, head := range heads {
		text.WriteString(indent + head + ":\n" + g.mapping(below[head], indent+"  "))
	}
	return text.String()
}

func (g *generator) yamlValue(values []string, indent string) string {
	value := strings.Join(values, ", ")
	switch {
	case len(values) > 1 && g.chance(60):
		return "\n" + indent + "- " + strings.Join(values, "\n"+indent+"- ") + "\n"
	case strings.Contains(value, "\n"):
		return " |\n" + indent + strings.ReplaceAll(strings.TrimSpace(value), "\n", "\n"+indent) + "\n"
	case strings.ContainsAny(value[:1], "#!@") || g.chance(30):
		return " " + g.oneOf(strconv.Quote(value), "'"+strings.ReplaceAll(value, "'", "''")+"'") + "\n"
	}
	return " " + value + g.oneOf("", "", " # a comment", "  ") + "\n"
}
