package target

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

func TestNumericMapKeyNeedsItsJavaType(t *testing.T) {
	lockName := func(flags string) (string, error) {
		var m MapFlags
		var cmd cobra.Command
		m.RegisterMap(&cmd)
		require.NoError(t, cmd.ParseFlags(strings.Fields("--map carts --codec kryo5 "+flags)))
		return m.LockName(config.Config{}, "1001", "plain")
	}
	_, err := lockName("")
	require.ErrorContains(t, err, "add --key-type")
	asLong, err := lockName("--key-type long")
	require.NoError(t, err)
	asString, err := lockName("--key-type string")
	require.NoError(t, err)
	require.NotEqual(t, asLong, asString)
}

func TestReadingATicketConsumesOnlyTheFirstLine(t *testing.T) {
	in := strings.NewReader("rl1.AAAA\nrest")
	_, err := ReadTicket(in, "-")
	require.ErrorContains(t, err, "truncated or corrupted")
	rest, err := io.ReadAll(in)
	require.NoError(t, err)
	require.Equal(t, "rest", string(rest))
}
