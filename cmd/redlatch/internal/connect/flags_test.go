package connect

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

func TestServersAreLocatedByFlagThenEnvironmentThenDefault(t *testing.T) {
	located := func(c Flags, env map[string]string) []string {
		c.applyDefaults(func(name string) string { return env[name] })
		return append(c.redis, c.file)
	}
	redis, file := map[string]string{cli.EnvRedis: "e:1,e:2"}, map[string]string{cli.EnvRedis: "e:1,e:2", cli.EnvConfig: "f"}
	require.Equal(t, []string{"h:1", ""}, located(Flags{redis: []string{"h:1"}}, file))
	require.Equal(t, []string{"g"}, located(Flags{file: "g"}, file), "the file has the addresses")
	require.Equal(t, []string{"f"}, located(Flags{}, file))
	require.Equal(t, []string{"e:1,e:2", ""}, located(Flags{cluster: true}, file))
	require.Equal(t, []string{"e:1,e:2", ""}, located(Flags{}, redis))
	require.Equal(t, []string{defaultRedis, ""}, located(Flags{cluster: true}, nil))
	require.Equal(t, []string{defaultSentinel, ""}, located(Flags{sentinel: "m"}, nil))
}

// The test never connects, because somebody's server may be at the default address.
func TestFlagThatTurnsTheFileOffNamesTheDefaultServer(t *testing.T) {
	for flag, server := range map[string]string{"--cluster": defaultRedis, "--database=2": defaultRedis, "--sentinel=m": defaultSentinel} {
		var c Flags
		var cmd cobra.Command
		c.Register(&cmd, "")
		require.NoError(t, cmd.ParseFlags([]string{flag}))
		c.applyDefaults(func(name string) string { return map[string]string{cli.EnvConfig: "f"}[name] })
		var warnings []string
		_, err := c.Config(func(text string) { warnings = append(warnings, text) })
		require.NoError(t, err)
		require.Len(t, warnings, 1)
		require.Contains(t, warnings[0], "disables $REDLATCH_CONFIG, so "+server+" is used")
	}
}

func TestOpenSaysHowToNameAServerWhenItHasGuessedOne(t *testing.T) {
	t.Parallel()
	var f View
	f.Register(&cobra.Command{}, "")
	f.redis, f.origin = []string{"127.0.0.1:1"}, fromDefault
	_, err := f.Open(t.Context(), cli.Stdio{})
	require.ErrorContains(t, err, "specify another server with --redis")
}

func TestAskedPasswordReplacesTheHiddenOneInAQuery(t *testing.T) {
	c := Flags{redis: []string{printable.Address("unix://app@/s?password=hunter2&db=1")}}
	require.NoError(t, c.askPassword(cli.Stdio{In: strings.NewReader("&\n")}))
	require.Equal(t, []string{"unix://app@/s?password=%26&db=1"}, c.redis)
}
