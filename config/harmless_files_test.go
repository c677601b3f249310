package config_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

const inBoot3 = "spring.data.redis.host=a.test\n"

func TestFileBesideTheApplicationIsADoubtOnlyIfItCanMeanOtherLocks(t *testing.T) {
	t.Parallel()
	for text, isDoubt := range map[string]bool{
		"singleServerConfig:\n  connectionPoolSize: 40\n":                                 false,
		"singleServerConfig:\n  database: 3\n":                                            true,
		"singleServerConfig:\n  address: redis://b.test:1\n":                              true,
		"clusterServersConfig:\n  nodeAddresses: ['redis://b.test:1']\n":                  true,
		"sentinelServersConfig:\n  masterName: other\n":                                   true,
		"singleServerConfig:\n  nameMapper: !<com.shop.Mapper> {}\n":                      true,
		"singleServerConfig:\n  timeout: 1\ncodec: !<org.redisson.codec.Kryo5Codec> {}\n": true,
	} {
		path := unsureService{text: inBoot3, beside: files{"redisson.yml": text}}.write(t)
		_, _, err := config.LoadFile(path, config.FileOptions{SpringBoot: "3.3"})
		if isDoubt {
			require.ErrorContains(t, err, "redisson.yml", text)
		} else {
			require.NoError(t, err, text)
		}
	}
}

func TestConfigUnderThePropertyPrefixCanNameAFile(t *testing.T) {
	t.Parallel()
	const prefix = "spring.jpa.properties.hibernate.cache.redisson"
	path := unsureService{
		text:   inBoot3 + prefix + ".config=cache.yml\n",
		beside: files{"cache.yml": "singleServerConfig:\n  address: redis://b.test:1\n  database: 4\n"},
	}.write(t)
	cfg, _, err := config.LoadFile(path, config.FileOptions{SpringBoot: "3.3", PropertyPrefix: prefix})
	require.NoError(t, err)
	require.Equal(t, 4, cfg.Database)
}

func TestProfileWithADocumentInAnIncludedFileIsKnown(t *testing.T) {
	t.Parallel()
	path := unsureService{
		text:   "spring.profiles.include=core\n",
		beside: files{"application-core.properties": inBoot3 + "#---\nspring.config.activate.on-profile=stage\n" + inBoot3},
	}.write(t)
	for profile, count := range map[string]int{"stage": 0, "stag": 1} {
		_, warnings, err := config.LoadFile(path, config.FileOptions{SpringBoot: "3.3", Profiles: []string{profile}})
		require.NoError(t, err)
		require.Len(t, warnings, count, profile)
	}
}
