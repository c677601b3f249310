package locks

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestServerIsNamedWithItsOwnVersion(t *testing.T) {
	for said, want := range map[string]string{
		"redis_version:7.2.4\r\nserver_name:valkey\r\nvalkey_version:9.1.0\r\n": "Valkey 9.1.0, role master.",
		"redis_version:8.8.0\r\n":                      "Redis 8.8.0, role master.",
		"redis_version:7.2.4\r\nserver_name:other\r\n": "other (compatible with Redis 7.2.4), role master.",
		"": "A server that does not say its version, role master.",
	} {
		found, _ := checkVersion(vitals{info: infoOf(said + "role:master\r\n")})
		require.Equal(t, Finding{Level: Fine, Text: want}, found)
	}
}

// A proxy lists its own connections, which have no names.
func TestNoHolderIsCalledGoneByAListWithoutNames(t *testing.T) {
	for _, complete := range []bool{true, false} {
		l := Lock{Holders: []Holder{{Owner: "8743c9c0-0795-4907-87fd-6c719a6b4586:4611686018427387905"}}}
		Clients{complete: complete}.markGone(&l)
		require.Equal(t, complete, l.Holders[0].Gone)
	}
}

func TestOneLockIsCountedInTheSingular(t *testing.T) {
	require.Equal(t, "1 lock is held or waited for.", inUse(make([]Lock, 1)))
	require.Equal(t, "2 locks are held or waited for.", inUse(make([]Lock, 2)))
}
