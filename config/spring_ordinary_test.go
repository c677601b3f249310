package config_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/springtest"
)

type files = map[string]string

// checkServices loads each service, by default from its application.yml.
func checkServices(t *testing.T, services ...springtest.Service) {
	t.Helper()
	for _, s := range services {
		t.Run(s.Name, func(t *testing.T) {
			if s.Load == "" {
				s.Load = "application.yml"
			}
			got, warnings, err := s.InGo(s.Write(t))
			if s.Refused != "" {
				require.ErrorContains(t, err, s.Refused)
				return
			}
			require.NoError(t, err)
			require.Equal(t, s.Means, got.String())
			require.Contains(t, lines(warnings), s.Warns)
		})
	}
}

func TestTheProfileOfTheLoadedFileCountsInPlaceholders(t *testing.T) {
	checkServices(t, springtest.Service{
		Name: "the file for Redisson", Load: "application-prod.yml", Means: "single prod.test:1",
		Files: files{
			"application.yml":      "spring.profiles.active: dev\n",
			"application-prod.yml": "spring.redis.redisson.file: classpath:redisson-${spring.profiles.active}.yml\n",
			"redisson-dev.yml":     "singleServerConfig: {address: 'redis://dev.test:1'}\n",
			"redisson-prod.yml":    "singleServerConfig: {address: 'redis://prod.test:1'}\n",
		},
	}, springtest.Service{
		Name: "an import", Load: "application-prod.yml", Means: "single a.test:6379 database=2",
		Files: files{
			"application.yml":      "spring.profiles.active: dev\nspring.config.import: ${spring.profiles.active}/redis.yml\n",
			"application-prod.yml": "spring.data.redis.host: a.test\n",
			"dev/redis.yml":        "spring.data.redis.database: 1\n",
			"prod/redis.yml":       "spring.data.redis.database: 2\n",
		},
	})
}

func TestAFileThatIsAllForOneProfileMeansThatProfile(t *testing.T) {
	const text = "spring:\n  config.activate.on-profile: prod\n  data.redis: {host: a.test, database: 2}\n"
	cfg, warnings := read(t, text)
	require.Empty(t, warnings)
	require.Equal(t, 2, cfg.Database)
	checkServices(t, springtest.Service{
		Name: "a copy with another name", Load: "redis.yml", Means: "single a.test:6379 database=2",
		Files: files{"redis.yml": text},
	}, springtest.Service{
		Name: "another profile is asked for", Load: "redis.yml", Profiles: []string{"dev"},
		Refused: "does not include the profile prod", Files: files{"redis.yml": text},
	})
}

func TestKeysOfTwoReleasesAreRefusedOnlyIfTheyMeanSomethingElse(t *testing.T) {
	checkServices(t, springtest.Service{
		Name: "defaults, and each release's key for TLS", Means: "single a.test:6379 tls=true",
		Files: files{"application.yml": "spring.redis: {host: a.test, port: 6379, database: 0, ssl: true}\n" +
			"spring.data.redis: {host: a.test, ssl.enabled: true}\n"},
	}, springtest.Service{
		Name: "a database for one of them", Refused: "are for different releases",
		Files: files{"application.yml": "spring.redis: {host: a.test, database: 1}\nspring.data.redis.host: a.test\n"},
	}, springtest.Service{
		Name: "a variable that kept its old name", Env: []string{"SPRING_REDIS_HOST=a.test"},
		Means: "single a.test:6379 database=2",
		Files: files{"application.yml": "spring.data.redis:\n  host: ${SPRING_REDIS_HOST:localhost}\n  database: 2\n"},
	}, springtest.Service{
		Name: "a variable that the file does not name", Env: []string{"SPRING_REDIS_HOST=a.test"},
		Refused: "are for different releases",
		Files:   files{"application.yml": "spring.data.redis.host: b.test\n"},
	})
}

func TestSpringBoot2TakesNoDatabaseFromAURL(t *testing.T) {
	checkServices(t, springtest.Service{
		Name: "in the key", Means: "single a.test:1 database=3",
		Files: files{"application.yml": "spring.redis: {url: 'redis://a.test:1', host: a.test, port: 1, database: 3}\n"},
	}, springtest.Service{
		Name: "another one in the URL", Refused: "selects database 8",
		Files: files{"application.yml": "spring.redis: {url: 'redis://a.test:1/8', database: 3}\n"},
	})
}

func TestOwnKeysThatNameTheSameServerAreNoReasonToRefuse(t *testing.T) {
	checkServices(t, springtest.Service{
		Name: "the default port", Means: "single a.test:6379",
		Files: files{"application.yml": "spring.redis.host: a.test\nredisson.address: redis://a.test:6379\n"},
	}, springtest.Service{
		Name: "the end of another host's name", Refused: "may name different servers",
		Files: files{"application.yml": "spring.redis: {host: cache-redis, port: 6379}\nredisson.address: redis:6379\n"},
	})
}

func TestAnImportFromAServerThatIsSwitchedOffChangesNothing(t *testing.T) {
	const host = "spring.data.redis.host: a.test\n"
	nacos := files{"application.yml": host + "spring.config.import: optional:nacos:orders.yml\n"}
	checkServices(t, springtest.Service{
		Name: "on", Files: nacos, Refused: "set SPRING_CLOUD_NACOS_CONFIG_ENABLED=false",
	}, springtest.Service{
		Name: "by the environment", Files: nacos, Env: []string{"SPRING_CLOUD_NACOS_CONFIG_ENABLED=false"},
		Means: "single a.test:6379",
	}, springtest.Service{
		Name: "by the file", Means: "single a.test:6379",
		Files: files{"application.yml": host + "spring.config.import: 'optional:configserver:'\nspring.cloud.config.enabled: false\n"},
	}, springtest.Service{
		Name: "on again by a profile", Profiles: []string{"prod"}, Refused: "loads settings from a server",
		Files: files{
			"application.yml":      nacos["application.yml"] + "spring.cloud.nacos.config.enabled: false\n",
			"application-prod.yml": "spring.cloud.nacos.config.enabled: true\n",
		},
	})
}

func TestAnOptionalFolderThatIsMissingIsLikeSuchAFile(t *testing.T) {
	const start = "spring.data.redis.host: a.test\nspring.config.import: "
	checkServices(t, springtest.Service{
		Name: "missing", Means: "single a.test:6379", Warns: `names "secrets/", which was not found`,
		Files: files{"application.yml": start + "optional:configtree:secrets/, optional:file:./more/*/\n"},
	}, springtest.Service{
		Name: "there", Refused: "or a directory",
		Files: files{"application.yml": start + "optional:configtree:secrets/\n", "secrets/spring.data.redis.database": "3"},
	}, springtest.Service{
		Name: "not optional", Refused: "or a directory", Files: files{"application.yml": start + "configtree:secrets/\n"},
	})
}

func TestABootstrapFileThatChangesTheLockIsRefused(t *testing.T) {
	service := func(bootstrap string) files {
		return files{
			"bootstrap.yml":           bootstrap,
			"application.yml":         "spring.data.redis.host: a.test\n",
			"application-default.yml": "server.port: 80\n",
			"application-prod.yml":    "spring.data.redis.database: 3\n",
		}
	}
	checkServices(t, springtest.Service{
		Name: "by its profile", Files: service("spring.profiles.active: prod\n"), Refused: "set FileOptions.Profiles",
	}, springtest.Service{
		Name: "the profile is given", Files: service("spring.profiles.active: prod\n"), Profiles: []string{"prod"},
		Means: "single a.test:6379 database=3",
	}, springtest.Service{
		Name: "by its database", Files: service("spring.data.redis.database: 2\n"), Refused: "SPRING_DATA_REDIS_DATABASE",
	}, springtest.Service{
		Name: "nothing that counts", Means: "single a.test:6379",
		Files: service("spring.profiles.active: other\nspring.data.redis: {host: b.test, database: 0}\n"),
	})
}

func TestAClientNameThatIsNotKnownIsNoReasonToRefuse(t *testing.T) {
	checkServices(t, springtest.Service{
		Name: "in the text for Redisson", Means: "single a.test:1",
		Files: files{"application.yml": "spring.application.name: @project.artifactId@\nspring.redis.redisson.config: |\n" +
			"  singleServerConfig:\n    address: redis://a.test:1\n    clientName: ${spring.application.name}\n"},
	})
}
