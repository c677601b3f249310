package config_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/springtest"
)

func TestTheKeysOfQuarkusAreRead(t *testing.T) {
	const key = "quarkus.redisson.single-server-config."
	const start = key + "address=redis://a.test:1\n" + key + "password=null\n" + key + "database=${DB:1}\nquarkus.redisson.netty-threads=8\n"
	with := func(more string) files { return files{"application.properties": start + more} }
	for _, s := range []springtest.Service{
		{Name: "plain", Files: with(""), Means: "single a.test:1 database=1"},
		{Name: "prod is the default", Files: with("%prod." + key + "database=2\n%dev." + key + "database=3"), Means: "single a.test:1 database=2"},
		{Name: "a profile", Files: with("%dev,test." + key + "database=3"), Env: []string{"QUARKUS_PROFILE=dev"}, Means: "single a.test:1 database=3"},
		{Name: "a variable", Files: with(""), Env: []string{"QUARKUS_REDISSON_SINGLE_SERVER_CONFIG_DATABASE=4"}, Means: "single a.test:1 database=4"},
		{Name: "a variable alone", Files: with(""), Env: []string{"QUARKUS_REDISSON_SINGLE_SERVER_CONFIG_USERNAME=u"}, Refused: "does not override any key"},
		{Name: "a mapper", Files: with(key + "name-mapper=com.shop.Mapper"), Refused: "name-mapper (line 5) is a Java class"},
		{Name: "a missing file", Files: with("quarkus.redisson.file=r.yml"), Refused: "not in the same directory as this one"},
		{Name: "further files", Files: with("quarkus.config.locations=more.properties"), Refused: "loads additional settings"},
		{Name: "no keys", Files: files{"application.properties": "quarkus.http.port=1"}, Refused: "the Quarkus configuration does not specify"},
		{Name: "the file of a profile", Means: "single a.test:1 database=5", Files: files{
			"application.properties": start, "application-prod.properties": key + "database=5",
		}},
		{Name: "a redisson.yaml comes first", Means: "single r.test:1", Files: files{
			"application.properties": start, "redisson.yaml": "singleServerConfig: {address: 'redis://r.test:1'}",
		}},
		{Name: "a cluster", Means: "cluster a.test:1,b.test:2", Files: files{
			"application.properties": "quarkus.redisson.cluster-servers-config.node-addresses=redis://a.test:1, redis://b.test:2",
		}},
	} {
		s.Load = "application.properties"
		checkServices(t, s)
	}
	cfg, warnings := read(t, start+"quarkus.redisson.codec=org.redisson.client.codec.StringCodec\n")
	require.Empty(t, warnings)
	require.Equal(t, "org.redisson.client.codec.StringCodec", cfg.JavaCodec())
}

func TestTheKeysOfMicronautAreRead(t *testing.T) {
	const start = "redisson:\n  netty-threads: 8\n  single-server-config:\n    address: ${REDIS:`redis://a.test:1`}\n    database: 1\n"
	const other = "redisson.single-server-config.database: 2\n"
	checkServices(t, springtest.Service{
		Name: "plain", Files: application(start), Means: "single a.test:1 database=1",
	}, springtest.Service{
		Name: "an environment", Env: []string{"MICRONAUT_ENVIRONMENTS=prod", "REDIS=redis://b.test:2"},
		Files: files{"application.yml": start, "application-prod.yml": other}, Means: "single b.test:2 database=2",
	}, springtest.Service{
		Name: "one that Micronaut deduces", Files: files{"application.yml": start, "application-k8s.yml": other}, Refused: "list k8s first",
	}, springtest.Service{
		Name: "a chain of names", Files: application(strings.ReplaceAll(start, "`", "")), Refused: "put backticks",
	}, springtest.Service{
		Name: "sentinels", Means: "sentinel a.test:1,b.test:2 master=m",
		Files: application("redisson.sentinel-servers-config: {master-name: m, sentinel-addresses: ['redis://a.test:1', 'redis://b.test:2']}"),
	})
}

// Reading ends for any text, and no message shows the password.
func FuzzQuarkusAndMicronaut(f *testing.F) {
	for _, text := range []string{"a=${b:`c:d`}", "%prod.quarkus.redisson.codec=x", "redisson.single-server-config.a.b[1]=c", "quarkus.redisson.=\nredisson..="} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		const secret = "hunter2hunter2"
		for _, key := range []string{"quarkus.redisson.single-server-config.", "redisson.single-server-config."} {
			cfg, warnings, err := config.ReadRedissonYAML(strings.NewReader(key + "password=" + secret + "\n" + key + "address=redis://h:1\n" + text))
			if err == nil {
				require.NotEmpty(t, cfg.Servers.Addresses())
			}
			if !strings.Contains(text, "${") {
				require.NotContains(t, fmt.Sprint(warnings, err), secret)
			}
		}
	})
}
