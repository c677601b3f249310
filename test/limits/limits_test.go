// Package limits_test loads the largest files that config accepts, and files made to be costly.
package limits_test

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/springtest"
)

const (
	springHead   = "spring.data.redis: {host: a.test, database: 3}\n"
	redissonHead = "singleServerConfig: {address: 'redis://a.test:1', database: 3}\n"
	ofQuarkus    = "quarkus.redisson.single-server-config."
	inQuarkus    = ofQuarkus + "address=redis://a.test:1\n" + ofQuarkus + "database=${shop.db:1}\n"
)

type files = map[string]string

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// numbered repeats a format that has one number.
func numbered(format string, n int) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format, i)
	}
	return text.String()
}

// filled repeats a format until the text has almost the size of the longest file.
func filled(start, format string) string {
	text := []byte(start)
	for i := 0; len(text) < 1<<20-1000; i++ {
		text = fmt.Appendf(text, format, i)
	}
	return string(text)
}

func application(text string) files { return files{"application.yml": text} }

func flat(text string) files { return files{"application.properties": text} }

const (
	flatHead = "spring.data.redis.host=a.test\nspring.data.redis.database=3\n"
	route    = "  # service %[1]d\n  - id: service-%[1]d\n    uri: lb://service-%[1]d\n    predicates:\n      - Path=/api/v1/%[1]d/**\n" +
		"    filters:\n      - StripPrefix=2\n      - name: CircuitBreaker\n        args:\n          fallbackUri: forward:/fallback\n"
	feature = "app.module.featureNo%[1]d.enabled=${FEATURE_%[1]d:true}\n"
)

// longestServices have files of the greatest size, and database 3.
func longestServices() map[string]springtest.Service {
	routes := filled(springHead+"spring.cloud.gateway.routes:\n", route)
	largeBeside := application(springHead)
	for i := range 33 { // to read them all would use up the budget
		largeBeside[fmt.Sprintf("api-%d.yaml", i)] = routes
	}
	return map[string]springtest.Service{
		"properties":   {Files: flat(filled(flatHead, feature))},
		"short keys":   {Files: application(filled(springHead, "app.key%d: 1\n"))},
		"caches":       {Files: flat(filled(flatHead, "app.redis.cache.timeToLive.orders%d=10s\n"))},
		"fetched text": {Files: application(springHead), Fetched: filled("", feature)},
		"an import":    {Files: files{"application.yml": springHead + "spring.config.import: routes.yml", "routes.yml": routes}},
		"no profile":   {Files: application(routes), Profiles: []string{"default"}},
		"files beside": {Files: largeBeside},
		"several readings": {Env: []string{"JAVA_OPTS=-Da=b"}, Files: files{
			"application.yml": routes, "application-dev.yml": "a: b", "application-test.yml": "a: b", "application-prod.yml": "a: b",
		}},
		"Quarkus": {Files: flat(filled(ofQuarkus+"address=redis://a.test:1\n"+ofQuarkus+"database=3\n", feature))},
		"Micronaut": {Files: application(filled(
			"redisson.single-server-config: {address: 'redis://a.test:1', database: 3}\nmicronaut.routes:\n", route))},
		"redisson.yaml": {Files: files{"redisson.yaml": filled(redissonHead, "# the comment number %d\n")}},
	}
}

// costlyServices would need gigabytes or minutes without a limit. Refused has words of the error.
func costlyServices() map[string]springtest.Service {
	const (
		work                   = "the processing limit of 160 MiB"
		text, aliases, lookUps = work + ", mostly because of the text", work + ", mostly because of its keys and aliases", work + ", mostly because of placeholders"
		profiles               = "too many profiles; use at most 1000"
	)
	repeat := strings.Repeat
	values, list := repeat("a,", 2000), "a="+numbered("p%d,", 5000)+"\n"
	all := map[string]springtest.Service{
		"a list of lists":     {Refused: lookUps, Files: flat(list + numbered("spring.data.redis.cluster.nodes[%d]=${a}\n", 500))},
		"a long list":         {Refused: "at most 2000", Files: flat(list + "spring.data.redis.cluster.nodes=${a}")},
		"active profiles":     {Refused: profiles, Files: flat(flatHead + list + "spring.profiles.active=${a}")},
		"inactive profiles":   {Refused: profiles, Files: flat(flatHead + list + "#---\nspring.config.activate.on-profile=${a}")},
		"profiles of Quarkus": {Refused: profiles, Files: flat(inQuarkus + list + "quarkus.profile=${a}")},
		"documents":           {Refused: "at most 200", Files: flat(filled(flatHead, "#---\na=%d\n"))},
		"placeholders":        {Refused: lookUps, Files: flat("a=" + repeat("${b}", 1000) + "\nb=" + repeat("${c}", 1000) + "\nc=\nspring.redis.host=${a}")},
		"a long value":        {Refused: lookUps, Files: flat(flatHead + "a=" + repeat("x", 500_000) + "\n" + numbered("t%d.redis.host=${a}\n", 1000))},
		"custom keys":         {Refused: work, Files: flat(filled(flatHead, "app.redis.t%d.host=a.test\n"))},
		"spellings of a key":  {Refused: work, Files: flat(flatHead + spellings(15))},
		"unknown keys":        {Refused: work, Files: files{"redisson.yaml": filled(redissonHead, "connectionPoolSize%d: 1\n")}},
		"a variable": {Refused: lookUps, Env: []string{"V=" + repeat("v", 100_000)}, Files: files{
			"redisson.yaml": redissonHead + repeat("# ${V}\n", 50_000),
		}},
		"profiles and imports": {Refused: work + ", mostly because of imports", Files: files{
			"application.yml": springHead + "spring.profiles.active: " + numbered("p%d,", 900) + "\nspring.config.import: " + repeat("a.yml,", 900), "a.yml": "",
		}},
		"profiles and keys": {Refused: work, Files: flat(filled(inQuarkus+"quarkus.profile="+numbered("p%d,", 900)+"\n", "k%d=\n"))},
		"trials of profiles": {Refused: work, Files: flat(filled(flatHead, feature)[:500_000] +
			"\n#---\nspring.config.activate.on-profile=" + numbered("p%d,", 900))},
	}
	for name, c := range map[string]struct{ text, cause string }{
		"keys in braces":        {"a: {" + repeat("a,", 500_000) + "}\n", text},
		"items":                 {"a:\n" + repeat("-\n", 500_000), text},
		"wide merges":           {"b: &b {" + numbered("k%d,", 5000) + "}\nm: {<<: [" + repeat("*b,", 1000) + "]}\n", aliases},
		"merges of itself":      {"a: &a {<<: [*a, *a, *a]}\n", "are circular"},
		"merges of a long list": {"l: &l [" + values + "]\nm:\n" + repeat(" <<: *l\n", 1000), aliases},
		"a long key":            {"b: &b {" + values + "}\n? " + repeat("k", 300_000) + "\n: *b\n", aliases},
		"many aliases":          {"b: &b {" + numbered("k%d,", 2000) + "}\n" + numbered("k%d: *b\n", 2000), aliases},
		"a long number":         {"b: &b " + repeat("1", 500_000) + "\nm: [" + repeat("*b,", 1000) + "]\n", aliases},
	} {
		all[name] = springtest.Service{Refused: c.cause, Files: application(springHead + c.text)}
	}
	all["merges in a redisson.yaml"] = springtest.Service{Refused: aliases, Files: files{
		"redisson.yaml": "b: &b {" + numbered("k%d,", 5000) + "}\nsingleServerConfig: {<<: [" + repeat("*b,", 1000) + "]}",
	}}
	return all
}

// spellings returns 2ⁿ keys that are the same key to Spring.
func spellings(n int) string {
	var text strings.Builder
	for i := range 1 << n {
		text.WriteString("a" + strings.NewReplacer("0", "-", "1", "_").Replace(strconv.FormatInt(int64(i), 2)) + "=\n")
	}
	return text.String()
}

// loader writes the files of a service, and returns a function that loads the main file.
func loader(t testing.TB, s springtest.Service) func() (springtest.Meaning, error) {
	for _, name := range []string{"application.yml", "application.properties", "redisson.yaml"} {
		if _, has := s.Files[name]; has {
			s.Load = name
		}
	}
	folder := s.Write(t)
	return func() (springtest.Meaning, error) {
		meaning, _, err := s.InGo(folder)
		return meaning, err
	}
}

func TestOrdinaryFileOfTheGreatestSizeLoads(t *testing.T) {
	t.Parallel()
	for name, s := range longestServices() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			meaning, err := loader(t, s)()
			require.NoError(t, err)
			require.Equal(t, 3, meaning.Database)
		})
	}
}

func TestFileThatMultipliesItsWorkIsRefusedWithTheLimit(t *testing.T) {
	t.Parallel()
	for name, s := range costlyServices() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := loader(t, s)()
			require.ErrorContains(t, err, s.Refused)
		})
	}
}

func TestLongChainOfImportsLoads(t *testing.T) {
	s := springtest.Service{Files: flat("spring.config.import=f0.properties")}
	for i := range 100 {
		s.Files[fmt.Sprintf("f%d.properties", i)] = fmt.Sprintf("spring.config.import=f%d.properties", i+1)
	}
	s.Files["f100.properties"] = flatHead
	meaning, err := loader(t, s)()
	require.NoError(t, err)
	require.Equal(t, 3, meaning.Database)
}

// The prices of the budget are right if the costly files need about as much as each other, and not
// many times as much as the ordinary ones.
func BenchmarkLoadFile(b *testing.B) {
	for kind, services := range map[string]map[string]springtest.Service{"ordinary": longestServices(), "costly": costlyServices()} {
		for _, name := range slices.Sorted(maps.Keys(services)) {
			b.Run(kind+"/"+name, func(b *testing.B) {
				load := loader(b, services[name])
				b.ReportAllocs()
				for b.Loop() {
					_, _ = load()
				}
			})
		}
	}
}

func TestLargeOrdinaryYAMLIsRead(t *testing.T) {
	for name, text := range map[string]string{
		"flat keys":            numbered("app.k%d: 1\n", 4800),
		"nested keys":          "app:\n" + numbered(" route%d:\n  uri: a\n  tags:\n  - b\n", 1700),
		"a long list":          "app:\n  origins:\n" + numbered("  - h%d\n", 6000),
		"a list in brackets":   "app: [" + numbered("{id: %d, tags: [a]}, ", 2500) + "]\n",
		"ids under a long key": "my-company:\n  feature-toggles:\n    new-checkout-experience:\n      enabled-for-customer-ids: [" + numbered("%d, ", 10500) + "]\n",
		"shared defaults":      "base: &b\n" + numbered("  k%d: 1\n", 30) + numbered("s%d:\n  <<: *b\n  k1: 2\n", 900),
		"deep lists":           "a:\n" + strings.Repeat("- ", 90) + "x\n",
		"dashes in texts":      "# " + strings.Repeat("- ", 200) + "\na: |\n  " + strings.Repeat("- ", 200) + "\nb: '" + strings.Repeat("- ", 200) + "'\n",
		"brackets in comments": strings.Repeat("# [0, 1)\n", 200),
	} {
		for _, head := range []string{springHead, redissonHead} {
			cfg, _, err := config.ReadRedissonYAML(strings.NewReader(head + text))
			require.NoError(t, err, name)
			require.Equal(t, 3, cfg.Database, name)
		}
	}
}
