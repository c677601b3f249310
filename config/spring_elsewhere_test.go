package config_test

import (
	"testing"

	"github.com/redlatch/redlatch/internal/testkit/springtest"
)

func TestAProfileThatOnlyBootstrapNamesIsNotPassedOver(t *testing.T) {
	const host, prod, database = "spring.data.redis.host: a.test\n", "spring.profiles.active: prod\n", "spring.data.redis.database: 3\n"
	own := func(bootstrap, ofProd string) files {
		return files{"bootstrap.yml": bootstrap, "bootstrap-prod.yml": ofProd, "application.yml": host}
	}
	included := files{"bootstrap.yml": "spring.profiles.include: prod\n", "application.yml": host, "application-prod.yml": database}
	placeholder := files{
		"bootstrap.yml":     prod,
		"application.yml":   "spring.redis.redisson.file: classpath:redisson-${spring.profiles.active:dev}.yml\n",
		"redisson-dev.yml":  "singleServerConfig: {address: 'redis://dev.test:1'}\n",
		"redisson-prod.yml": "singleServerConfig: {address: 'redis://prod.test:1'}\n",
	}
	checkServices(t, springtest.Service{
		Name: "its bootstrap file", Files: own(prod, database), Refused: "SPRING_DATA_REDIS_DATABASE",
	}, springtest.Service{
		Name: "the variable is set", Files: own(prod, database), Env: []string{"SPRING_DATA_REDIS_DATABASE=3"},
		Means: "single a.test:6379 database=3",
	}, springtest.Service{
		Name: "another profile is given", Files: own(prod, database), Profiles: []string{"dev"}, Means: "single a.test:6379",
	}, springtest.Service{
		Name: "nothing for Redis", Files: own(prod, "server.port: 1\n"), Means: "single a.test:6379",
	}, springtest.Service{
		Name: "its document", Files: own(prod+"---\nspring.config.activate.on-profile: prod\n"+database, ""),
		Refused: "SPRING_DATA_REDIS_DATABASE",
	}, springtest.Service{
		Name: "chosen by Maven", Files: own("spring.profiles.active: '@env@'\n", database), Refused: "SPRING_DATA_REDIS_DATABASE",
	}, springtest.Service{
		Name: "included, with a bootstrap file", Files: own("spring.profiles.include: prod\n", database), Refused: "SPRING_DATA_REDIS_DATABASE",
	}, springtest.Service{
		Name: "included", Files: included, Profiles: []string{"dev"}, Refused: "set FileOptions.Profiles",
	}, springtest.Service{
		Name: "included and given", Files: included, Profiles: []string{"prod"}, Means: "single a.test:6379 database=3",
	}, springtest.Service{
		Name: "in a placeholder", Files: placeholder, Refused: "set FileOptions.Profiles",
	}, springtest.Service{
		Name: "in a placeholder, and given", Files: placeholder, Profiles: []string{"prod"}, Means: "single prod.test:1",
	}, springtest.Service{
		Name: "another key in a placeholder", Refused: "SPRING_DATA_REDIS_DATABASE",
		Files: files{"bootstrap.yml": "db: 3\n", "application.yml": host + "spring.data.redis.database: ${db:0}\n"},
	})
}

func TestKeysOfTwoReleasesMayShareAVariable(t *testing.T) {
	const server = "  host: ${SPRING_REDIS_HOST}\n  port: 6379\n"
	const both = "spring.redis:\n" + server + "spring.data.redis:\n" + server
	env := []string{"SPRING_REDIS_HOST=a.test"}
	checkServices(t, springtest.Service{
		Name: "they agree", Env: env, Files: files{"application.yml": both}, Means: "single a.test:6379",
	}, springtest.Service{
		Name: "they differ", Env: env, Files: files{"application.yml": both + "  database: 2\n"}, Refused: "are for different releases",
	})
}

func TestAllOwnKeysThatNameServersAreChecked(t *testing.T) {
	for key, values := range map[string]struct{ same, other string }{
		"host":                                   {"a.test", "b.test"},
		"port":                                   {"6379", "6380"},
		"clusterServersConfig.nodeAddresses":     {"['redis://a.test:6379']", "['redis://a.test:6379', 'redis://b.test:6379']"},
		"sentinel-addresses":                     {"a.test:6379, a.test", "a.test:6379, b.test:6379"},
		"masterSlaveServersConfig.masterAddress": {"redis://a.test:6379", "redis://b.test:6379"},
	} {
		start := "spring.redis.host: a.test\nredisson." + key + ": "
		checkServices(t, springtest.Service{
			Name: key + " agrees", Files: files{"application.yml": start + values.same}, Means: "single a.test:6379",
		}, springtest.Service{
			Name: key + " differs", Files: files{"application.yml": start + values.other}, Refused: "may name different servers",
		})
	}
}
