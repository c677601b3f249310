package config_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

const (
	ofQuarkus     = "quarkus.redisson.single-server-config."
	inQuarkus     = ofQuarkus + "address=redis://a.test:1\n" + ofQuarkus + "database=${shop.db:1}\n"
	inQuarkusYAML = "quarkus.redisson.single-server-config:\n  address: redis://a.test:1\n  database: 1\n"
	inMicronaut   = "redisson.single-server-config.address=redis://a.test:1\nredisson.single-server-config.database=1\n"
	inBoot2       = "spring.redis.host=a.test\nspring.redis.database=1\n"
	withGroup     = "spring.profiles.active=prod\nspring.profiles.group.prod=eu\n"
)

// unsureService is refused with the words of doubt. Without a doubt it has database 1, or database
// 2 if a rule of its framework is followed.
type unsureService struct {
	text, env, doubt string
	beside           files
	yaml, followed   bool
}

var unsureServices = map[string]unsureService{
	"one profile before several": {
		text: inQuarkus + "%prod.shop.db=2\n%eu,prod.shop.db=1", followed: true,
	},
	"the same for another key": {text: inQuarkus + "%prod.a=2\n%eu,prod.a=1"},
	"the profile of SmallRye": {
		text: inQuarkus + "%eu.shop.db=2", env: "SMALLRYE_CONFIG_PROFILE=eu", followed: true,
	},
	"a placeholder in a further file": {
		text: inQuarkus, beside: files{"META-INF/microprofile-config.properties": "shop.db=3"}, doubt: "microprofile-config",
	},
	"a further file without": {text: inQuarkus, beside: files{"META-INF/microprofile-config.properties": "greeting=hello"}},
	".env":                   {text: inQuarkus, beside: files{".env": "SHOP_DB=3"}, doubt: ".env"},
	".env that is given":     {text: inQuarkus, beside: files{".env": "SHOP_DB=1\nPORT=80"}, env: "SHOP_DB=1"},
	"an ordinal":             {text: inQuarkus + "config_ordinal=500", doubt: "config_ordinal"},
	"a ConfigMap":            {text: inQuarkus + "quarkus.kubernetes-config.enabled=true", doubt: "kubernetes-config"},
	"no ConfigMap":           {text: inQuarkus + "quarkus.kubernetes-config.enabled=false"},
	"two dollars":            {text: inQuarkus + ofQuarkus + "password=s3cret$$", doubt: "two dollar signs"},
	"digits":                 {text: inQuarkusYAML + "  password: 007", yaml: true, doubt: "in quotes"},
	"digits in quotes":       {text: inQuarkusYAML + "  password: '007'", yaml: true},
	"YAML of profiles only":  {text: "'%prod':\n  quarkus.redisson.single-server-config: {address: 'redis://a.test:1', database: 1}", yaml: true},

	"the folder config":       {text: inMicronaut, beside: files{"config/application.yml": "redisson.password: s3cret"}, doubt: "is not read"},
	"TOML":                    {text: inMicronaut, beside: files{"application-eu.toml": "[redisson]"}, env: "MICRONAUT_ENVIRONMENTS=eu", doubt: "eu.toml"},
	"TOML that is not used":   {text: inMicronaut, beside: files{"application-eu.toml": "[redisson]"}},
	"JSON in a variable":      {text: inMicronaut, env: `MICRONAUT_APPLICATION_JSON={"redisson.password":"s3cret"}`, doubt: "APPLICATION_JSON"},
	"other JSON":              {text: inMicronaut, env: `MICRONAUT_APPLICATION_JSON={"port":80}`},
	"Spring's spelling":       {text: inMicronaut, env: "REDISSON_SINGLESERVERCONFIG_DATABASE=1", doubt: "REDISSON_SINGLE_SERVER_CONFIG_DATABASE"},
	"a variable alone":        {text: inMicronaut, env: "REDISSON_PASSWORD=s3cret", doubt: "does not override any key"},
	"a variable that is used": {text: inMicronaut + "redisson.single-server-config.password=${REDISSON_PASSWORD}", env: "REDISSON_PASSWORD=s3cret"},
	"a config client":         {text: inMicronaut, beside: files{"bootstrap.yml": "micronaut.config-client.enabled: true"}, doubt: "config-client"},
	"no config client":        {text: inMicronaut, beside: files{"bootstrap.yml": "micronaut.config-client.enabled: false"}},

	"a group with the old rules": {text: inBoot2 + withGroup + "spring.config.use-legacy-processing=true", doubt: "use-legacy-processing"},
	"a group":                    {text: inBoot2 + withGroup},
	"the old rules":              {text: inBoot2 + "spring.config.use-legacy-processing=true"},
	"ssl.enabled":                {text: inBoot2 + "spring.redis.ssl.enabled=true", doubt: "before Spring Boot 3.1"},
	"ssl.enabled and ssl":        {text: inBoot2 + "spring.redis.ssl.enabled=true\nspring.redis.ssl=true"},
}

func (s unsureService) write(t *testing.T) (path string) {
	folder := t.TempDir()
	for name, text := range s.beside {
		require.NoError(t, os.MkdirAll(filepath.Join(folder, filepath.Dir(name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600))
	}
	path = filepath.Join(folder, "application.properties")
	if s.yaml {
		path = filepath.Join(folder, "application.yml")
	}
	require.NoError(t, os.WriteFile(path, []byte(s.text), 0o600))
	return path
}

func TestWhatAFrameworkReadsDifferentlyIsFollowedOrRefused(t *testing.T) {
	for name, s := range unsureServices {
		t.Run(name, func(t *testing.T) {
			cfg, _, err := config.LoadFile(s.write(t), config.FileOptions{Env: []string{s.env}})
			if s.doubt != "" {
				require.ErrorContains(t, err, s.doubt)
				require.NotContains(t, err.Error(), "s3cret")
				return
			}
			require.NoError(t, err)
			require.Equal(t, map[bool]int{false: 1, true: 2}[s.followed], cfg.Database)
		})
	}
}
