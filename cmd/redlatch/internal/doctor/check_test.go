package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/internal/layout"
)

func TestMinReplicasToWriteIsAdvisedOnlyWithAReplicaToSpare(t *testing.T) {
	const on = "\r\nmin_slaves_good_slaves:1"
	for said, advice := range map[string]string{
		"connected_slaves:0":      "",
		"connected_slaves:1":      "",
		"connected_slaves:2":      "min-replicas-to-write to 1",
		"connected_slaves:1" + on: "min-replicas-to-write to 0",
		"connected_slaves:2" + on: "",
	} {
		found, matters := checkCutOff(vitals{Info: layout.Info(said)})
		require.Equal(t, advice != "", matters, said)
		require.Contains(t, found.Advice, advice, said)
	}
}

func TestServerIsNamedWithItsOwnVersion(t *testing.T) {
	for said, want := range map[string]string{
		"redis_version:7.2.4\r\nserver_name:valkey\r\nvalkey_version:9.1.0\r\n": "Valkey 9.1.0, role master.",
		"redis_version:8.8.0\r\n":                      "Redis 8.8.0, role master.",
		"redis_version:7.2.4\r\nserver_name:other\r\n": "other (compatible with Redis 7.2.4), role master.",
		"": "A server that does not say its version, role master.",
	} {
		found, _ := checkVersion(vitals{Info: layout.Info(said + "role:master\r\n")})
		require.Equal(t, Finding{Level: Fine, Text: want}, found)
	}
}

func TestOneLockIsCountedInTheSingular(t *testing.T) {
	require.Equal(t, "1 lock is held or waited for.", inUse(make([]locks.Lock, 1)))
	require.Equal(t, "2 locks are held or waited for.", inUse(make([]locks.Lock, 2)))
}
