package config_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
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
				_, _, err := config.LoadFile(path, config.FileOptions{Env: env, Strict: true})
				require.ErrorContains(t, err, "$"+further+" names further files", "%v", env)
			}
		}
	}
}

func TestFileWithAnEmptyProfileInItsNameIsRead(t *testing.T) {
	_, _, err := config.LoadFile(fileWithAHost(t, "application-.yml"), config.FileOptions{Env: []string{}})
	require.NoError(t, err)
}
