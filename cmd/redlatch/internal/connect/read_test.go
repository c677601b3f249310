package connect

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

func TestFileOfAFlagHasALimit(t *testing.T) {
	t.Parallel()
	small, large := filepath.Join(t.TempDir(), "small"), filepath.Join(t.TempDir(), "dump.rdb")
	require.NoError(t, os.WriteFile(small, make([]byte, maxFlagFile), 0o600))
	require.NoError(t, os.WriteFile(large, make([]byte, maxFlagFile+1), 0o600))
	content, err := readFile(small)
	require.NoError(t, err)
	require.Len(t, content, maxFlagFile)

	_, ofPassword := (&Flags{passwordFile: large}).password()
	_, ofFetched := (&javaFlags{fetched: large}).options()
	for flag, err := range map[string]error{
		"--password-file": ofPassword,
		"--fetched":       ofFetched,
		"--tls-ca":        (&Flags{ca: large}).encrypt(&config.Config{}),
		"--tls-cert":      (&Flags{cert: large, key: small}).encrypt(&config.Config{}),
		"--tls-key":       (&Flags{cert: small, key: large}).encrypt(&config.Config{}),
	} {
		require.ErrorContains(t, err, flag)
		require.ErrorContains(t, err, "dump.rdb exceeds the limit of 4194304 bytes", flag)
	}
}
