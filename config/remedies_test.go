package config_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/springtest"
)

// Each of these texts means database 3 at a.test.
const (
	springKeys    = "spring.data.redis: {host: a.test, database: 3}\n"
	micronautKeys = "redisson.single-server-config: {address: 'redis://a.test:6379', database: 3}\n"
	quarkusKeys   = "quarkus." + micronautKeys
	ofJava        = "single a.test:6379 database=3"
)

// remedy is what an error advises, and how a user follows that advice.
type remedy struct {
	says   string
	follow func(*springtest.Service)
	means  string
}

func writing(name, text string) func(*springtest.Service) {
	return func(s *springtest.Service) { s.Files[name] = text }
}

// followEach checks that a service is refused, and that each remedy leads to what it should.
func followEach(t *testing.T, refused springtest.Service, remedies ...remedy) {
	t.Helper()
	if refused.Load == "" {
		refused.Load = "application.yml"
	}
	_, _, refusal := refused.InGo(refused.Write(t))
	for _, r := range remedies {
		require.ErrorContains(t, refusal, r.says, refused.Files)
		s := refused
		s.Files = maps.Clone(s.Files)
		r.follow(&s)
		got, _, err := s.InGo(s.Write(t))
		require.NoError(t, err, s.Files)
		require.Equal(t, r.means, got.String(), s.Files)
	}
}

func TestFileOfRedissonThatNoKeyNamesIsRefusedIfItMeansOtherLocks(t *testing.T) {
	const other = "singleServerConfig: {address: 'redis://a.test:6379', database: 4}\n"
	for name, c := range map[string]struct{ text, means string }{
		"redisson.yaml":        {other, "single a.test:6379 database=4"},
		"config/locks.yml":     {"singleServerConfig:\n  address: redis://b.test:1\n  database: 3", "single b.test:1 database=3"},
		"indented.yaml":        {"---\n# copied from a block text\n\n    threads: 4\n    " + other, "single a.test:6379 database=4"},
		"redisson-config.json": {`{"clusterServersConfig": {"nodeAddresses": ["redis://a.test:6379"]}}`, "cluster a.test:6379"},
		"redisson-mapped.yml": {
			strings.Replace(other, "4", "3", 1) + "nameMapper: !<org.redisson.config.PrefixNameMapper> {prefix: 'shop:'}",
			ofJava + " names=shop:order:1,shop:order:1",
		},
	} {
		beside := func(main string) springtest.Service {
			return springtest.Service{Files: files{"application.yml": main, name: c.text}}
		}
		load := remedy{"load that file", func(s *springtest.Service) { s.Load = name }, c.means}
		named := load
		named.says = filepath.Base(name)
		followEach(t, beside(springKeys), load, named,
			remedy{`PropertyPrefix to "spring"`, func(s *springtest.Service) { s.PropertyPrefix = "spring" }, ofJava})
		followEach(t, beside("spring.application.name: shop"), load, named)
		withKeys := []string{micronautKeys, quarkusKeys}
		if name == "redisson.yaml" { // which Quarkus reads by itself
			withKeys = withKeys[:1]
		}
		for _, main := range withKeys {
			main = strings.Replace(main, "redisson.", "redisson.netty-threads: 1\n"+strings.Split(main, "single")[0], 1)
			followEach(t, beside(main), load, named,
				remedy{"move that file", func(s *springtest.Service) { delete(s.Files, name) }, ofJava})
		}
	}
	checkServices(t, springtest.Service{
		Name: "the same locks", Means: ofJava,
		Files: files{"application.yml": springKeys, "redisson.yaml": "singleServerConfig: {address: 'redis://:pw@a.test:6379', database: 3}"},
	}, springtest.Service{
		Name: "files of others", Means: ofJava,
		Files: files{"application.yml": springKeys, "redisson.yaml": "# " + other, "compose.yml": "{{ broken", "data.json": "\x00"},
	}, springtest.Service{
		Name: "a section below the top level", Means: ofJava,
		Files: files{"application.yml": springKeys, "other.yml": "  locks:\n    " + other},
	}, springtest.Service{
		Name: "a key names one of two", Means: "single b.test:1",
		Files: files{
			"application.yml": springKeys + "spring.redis.redisson.file: classpath:b.yml",
			"redisson.yaml":   other, "b.yml": "singleServerConfig: {address: 'redis://b.test:1'}",
		},
	}, springtest.Service{
		Name: "its address is not known", Refused: "redisson.yaml may specify different servers",
		Files: files{"application.yml": springKeys, "redisson.yaml": "singleServerConfig: {address: '${LOCKS}'}"},
	})
}

func TestTrueProfileWithoutSettingsIsConfirmedByAnEmptyFile(t *testing.T) {
	for _, main := range []string{springKeys, micronautKeys, quarkusKeys} {
		other := strings.Replace(main, "3}", "9}", 1)
		for _, unchosen := range []string{"application-default.yml", "application-prod.yml"} {
			followEach(t, springtest.Service{Files: files{"application.yml": main, unchosen: other}, Profiles: []string{"live", "eu"}},
				remedy{`create the empty file "application-live.yml"`, writing("application-live.yml", ""), ofJava})
		}
	}
	followEach(t, springtest.Service{Load: "shop.yaml", Files: files{
		"shop.yaml": springKeys + "spring.profiles.active: live", "shop-prod.yaml": "spring.data.redis.database: 9",
	}}, remedy{`create the empty file "shop-live.yaml"`, writing("shop-live.yaml", ""), ofJava})

	const keys = quarkusKeys + "'%prod.quarkus.redisson.single-server-config.database': 9\n"
	followEach(t, springtest.Service{Load: "shop.yml", Files: files{"shop.yml": keys}, Env: []string{"QUARKUS_PROFILE=live"}},
		remedy{`such as "%live.unused"`, writing("shop.yml", keys+"'%live.unused': 1"), ofJava})

	const documents = springKeys + "spring.profiles.active: live\n---\nspring.config.activate.on-profile: prod\nspring.data.redis.database: 9\n"
	_, _, err := config.ReadRedissonYAML(strings.NewReader(documents))
	require.ErrorContains(t, err, `add a document that contains only "spring.config.activate.on-profile: live"`)
	cfg, _ := read(t, documents+"---\nspring.config.activate.on-profile: live")
	require.Equal(t, 3, cfg.Database)
}

func TestDefaultAloneActivatesWhatJavaActivatesWithoutAProfile(t *testing.T) {
	without := func(name, variable, main, file string) {
		s := springtest.Service{
			Name: name, Profiles: []string{"default"}, Means: ofJava, Warns: "set " + variable + "=default",
			Files: files{"application.yml": main, file: strings.Replace(strings.SplitAfter(main, "\n")[0], "1}", "3}", 1)},
		}
		byName := s
		byName.Env, byName.Means, byName.Warns = []string{variable + "=default"}, "single a.test:6379 database=1", ""
		checkServices(t, s, byName)
	}
	first := func(main string) string { return strings.Replace(main, "3}", "1}", 1) }
	without("another default", "SPRING_PROFILES_ACTIVE", first(springKeys)+"spring.profiles.default: local", "application-local.yml")
	without("Quarkus", "QUARKUS_PROFILE", first(quarkusKeys), "application-prod.yml")
	checkServices(t, springtest.Service{
		Name: "Micronaut has no such environment", Profiles: []string{"default"}, Means: ofJava, Warns: "MICRONAUT_ENVIRONMENTS=default",
		Files: files{"application.yml": micronautKeys, "application-default.yml": first(micronautKeys)},
	})
	for _, main := range []string{springKeys, micronautKeys} {
		checkServices(t, springtest.Service{
			Name: "the file of a profile", Profiles: []string{"default"}, Load: "application-dev.yml", Refused: "add that profile",
			Files: files{"application-dev.yml": main},
		})
	}
}

func TestDefaultBesideAnActiveProfileIsRefused(t *testing.T) {
	for key, main := range map[string]string{"spring.profiles.active": springKeys, "quarkus.profile": quarkusKeys, "micronaut.environments": micronautKeys} {
		variable := strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
		s := springtest.Service{
			Files:    files{"application.yml": main, "application-dev.yml": strings.Replace(main, "3}", "9}", 1)},
			Profiles: []string{"default"}, Env: []string{variable + "=dev"},
		}
		if main != micronautKeys { // whose files can't name an environment
			s.Env, s.Files["application.yml"] = nil, main+key+": dev"
		}
		followEach(t, s,
			remedy{"with the Java service's profiles", func(s *springtest.Service) { s.Profiles = []string{"dev"} }, "single a.test:6379 database=9"},
			remedy{"set " + variable + "=default", func(s *springtest.Service) { s.Env = []string{variable + "=default"} }, ofJava})
	}
}

func TestTextBeyondALimitOfTheReaderIsRefusedWithARemedyThatWorks(t *testing.T) {
	chain := []string{"m0: &m0 {database: 3}\n"}
	for i := 1; i <= 20; i++ {
		chain = append(chain, fmt.Sprintf("m%d: &m%[1]d {<<: *m%d}\n", i, i-1))
	}
	merges := strings.Join(chain, "")
	const database, inPlace, anchors = "spring.data.redis.database: ", "replace the placeholder with its value", `only ASCII letters, digits, "-" and "_"`
	deep := "a: " + strings.Repeat("{a: ", 21) + "3" + strings.Repeat("}", 21) + "\n"
	// The remedy replaces each "from" by "to".
	for _, c := range []struct{ text, says, from, to string }{
		{merges + "spring.data.redis: {<<: *m20}", `replace a "<<" with the keys that it merges`, "<<: *m20", "database: 3"},
		{"p:q: 3\n" + database + `${p\:q:7}`, inPlace, `${p\:q:7}`, "3"},
		{"p:7: 3\n" + database + "${p:7}", inPlace, "${p:7}", "3"},
		{"p: 'q:3'\n" + database + "${${p}}", inPlace, "${${p}}", "3"},
		{deep + database + "${" + strings.Repeat("a.", 21) + "a:7}", inPlace, "${" + strings.Repeat("a.", 21) + "a:7}", "3"},

		{"a: &x.y 3\n" + database + "*x.y", anchors, "x.y", "x-y"},
		{"a: &库 3\n" + database + "*库", anchors, "库", "db"},
		{"a: &x@y 3\n" + database + "*x@y", anchors, "x@y", "x_y"},
		{"a: &x?y 3\n" + database + "*x?y", anchors, "x?y", "x_y"},
		{"a: *.test\n" + database + "3", `quotes around a value that begins with "*"`, "*.test", "'*.test'"},
		{`a: "\ud83d\ude00"` + "\n" + database + "3", "such as emoji directly", `\ud83d\ude00`, "😀"},
		{`a: "C:\data"` + "\n" + database + "3", `write \\ for a backslash`, `\`, `\\`},
		{"a: \"\x1b\"\n" + database + "3", `such as \x1b`, "\x1b", `\x1b`},
		{"a:\n  b: |\n    \tx\n" + database + "3", `tab on line 3; indent with spaces. If the tab is part of a block scalar`, "|", "|2"},
		{"a: >\n\n  \t\n  x\n" + database + "3", `as in "|2"`, ">", ">2"},
		{"a: |\n\tx\n" + database + "3", "tab on line 2; indent with spaces", "\t", "  "},
		{"a: 'x'\n\t# b\n" + database + "3", "tab on line 2; indent with spaces", "\t", "  "},
		{"a:\n-\tx\n" + database + "3", "tab on line 2; indent with spaces", "\t", " "},
		{"a: |\n  x\n  \ty\nb: @c\n" + database + "3", "put quotes around a value", "@c", "'@c'"},
		{"%OTHER x\n---\n" + database + "3", `remove the line that begins with "%"`, "%OTHER x\n", ""},
		{"%TAG !e! tag:yaml.org,2002:\n---\n" + database + "!e!str 3", "write each tag in full", "!e!str", "!<tag:yaml.org,2002:str>"},
	} {
		const host = "\nspring.data.redis.host: a.test\n"
		followEach(t, springtest.Service{Files: application(c.text + host)},
			remedy{c.says, writing("application.yml", strings.ReplaceAll(c.text, c.from, c.to)+host), ofJava})
	}
}
