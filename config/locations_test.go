package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/springtest"
)

func fileWithAHost(t *testing.T, name string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte("spring.data.redis.host: h\n"), 0o600))
	return path
}

// The further file wins over the loaded one, and may name another server.
func TestFurtherFileIsRefusedAlsoIfAnotherVariableNamesTheLoadedOne(t *testing.T) {
	path := fileWithAHost(t, "application.yml")
	variables := []string{"SPRING_CONFIG_LOCATION", "SPRING_CONFIG_ADDITIONALLOCATION", "SPRING_CONFIG_IMPORT"}
	for _, loaded := range variables {
		for _, further := range variables {
			if loaded != further {
				env := []string{loaded + "=file:" + path, further + "=file:/etc/orders/redis.yml"}
				_, _, err := config.LoadFile(path, config.FileOptions{Env: env})
				require.ErrorContains(t, err, "$"+further+" names additional files", "%v", env)
			}
		}
	}
}

func TestFileWithAnEmptyProfileInItsNameIsRead(t *testing.T) {
	_, _, err := config.LoadFile(fileWithAHost(t, "application-.yml"), config.FileOptions{Env: []string{}})
	require.NoError(t, err)
}

// On Windows, these URLs have slashes before the drive.
func TestFileURLIsFoundWhereverSpringTakesALocation(t *testing.T) {
	folder := springtest.Service{Files: map[string]string{
		"redis.yml":     "spring.data.redis: {host: h, port: 1, database: 3}",
		"redisson.yaml": "singleServerConfig: {address: 'redis://h:1', database: 3}",
	}}.Write(t)
	load := func(text string) (springtest.Meaning, error) {
		s := springtest.Service{Load: "application.yml", Files: map[string]string{"application.yml": text}}
		meaning, _, err := s.InGo(s.Write(t))
		return meaning, err
	}
	for _, scheme := range []string{"file:/", "file:///"} {
		url := scheme + strings.TrimPrefix(filepath.ToSlash(folder), "/")
		for _, text := range []string{
			"spring.config.import: " + url + "/redis.yml",
			"spring.config.import: optional:" + url + "/redis.yml",
			"spring.redis.redisson.file: " + url + "/redisson.yaml",
		} {
			meaning, err := load(text)
			require.NoError(t, err, text)
			require.Equal(t, 3, meaning.Database, text)
		}

		_, err := load("spring.config.import: optional:" + url + string(filepath.Separator))
		require.ErrorContains(t, err, "loads settings from a server or a directory")

		env := []string{"SPRING_CONFIG_LOCATION=" + url + "/redis.yml"}
		_, _, err = config.LoadFile(filepath.Join(folder, "redis.yml"), config.FileOptions{Env: env})
		require.NoError(t, err)
	}
}
