package config_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/springtest"
)

// Go code that has the prefix in its names is right, and must still start.
func TestPrefixOfLock4jIsAWarning(t *testing.T) {
	const shop = `begin with "shop:"`
	plain := application(starterKeys)
	for _, s := range []springtest.Service{
		{Name: "hyphens", Warns: "line 2: lock4j.lock-key-prefix: makes @Lock4j use lock names that " + shop, Files: application(starterKeys + "lock4j: {lock-key-prefix: shop}")},
		{Name: "camel case", Warns: shop, Files: application(starterKeys + "lock4j.lockKeyPrefix: shop")},
		{Name: "underscores", Warns: shop, Files: application(starterKeys + "lock4j.lock_key_prefix: shop")},
		{Name: "properties", Warns: shop, Files: files{"application.yml": starterKeys, "application.properties": "lock4j.lock-key-prefix=shop"}},
		{Name: "a profile", Warns: shop, Profiles: []string{"prod"}, Files: files{"application.yml": starterKeys, "application-prod.yml": "lock4j.lock-key-prefix: shop"}},
		{Name: "an import", Warns: shop, Files: files{"application.yml": starterKeys + "spring.config.import: a.yml", "a.yml": "lock4j.lock-key-prefix: shop"}},
		{Name: "a variable", Warns: shop, Files: plain, Env: []string{"LOCK4J_LOCKKEYPREFIX=shop"}},
		{Name: "a variable with underscores", Warns: shop, Files: plain, Env: []string{"LOCK4J_LOCK_KEY_PREFIX=shop"}},
		{Name: "JSON", Warns: shop, Files: plain, Env: []string{`SPRING_APPLICATION_JSON={"lock4j":{"lockKeyPrefix":"shop"}}`}},
		{Name: "an option of the JVM", Warns: shop, Files: plain, Env: []string{"JAVA_TOOL_OPTIONS=-Dlock4j.lock-key-prefix=shop"}},
		{Name: "an option of a start script", Warns: shop, Files: plain, Env: []string{"JAVA_OPTS=-Dlock4j.lock-key-prefix=shop"}},
		{Name: "a config server", Warns: shop, Files: plain, Fetched: "lock4j.lock-key-prefix=shop"},
		{Name: "a placeholder", Warns: shop, Files: application(starterKeys + "spring.application.name: shop\nlock4j.lock-key-prefix: ${spring.application.name}")},
		{Name: "an unknown value", Warns: "requires ${TEAM}", Files: application(starterKeys + "lock4j.lock-key-prefix: ${TEAM}")},
		{Name: "own keys", Warns: shop, PropertyPrefix: "app", Files: application("app: {host: a.test, database: 1}\nlock4j.lock-key-prefix: shop")},
		{Name: "the default", Files: application(starterKeys + "lock4j: {lock-key-prefix: lock4j, expire: 1000}")},
		{Name: "the default wins", Files: application(starterKeys + "lock4j.lock-key-prefix: shop"), Env: []string{"LOCK4J_LOCKKEYPREFIX=lock4j"}},
	} {
		t.Run(s.Name, func(t *testing.T) {
			s.Load = "application.yml"
			got, warnings, err := s.InGo(s.Write(t))
			require.NoError(t, err)
			require.Equal(t, "single a.test:6379 database=1", got.String(), "the names stay as they are")
			require.Equal(t, s.Warns == "", len(warnings) == 0, lines(warnings))
			require.Contains(t, lines(warnings), s.Warns)
		})
	}
}
