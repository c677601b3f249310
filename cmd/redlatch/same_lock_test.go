//go:build unix

package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestAKeyOfAMapIsNotTakenWithoutTheMapperOfTheFile(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	servers := "singleServerConfig:\n  address: " + server.URL() + "\n"
	none := write(t, "none.yaml", servers)
	known := write(t, "known.yaml", servers+"nameMapper: !<org.redisson.config.PrefixNameMapper> {prefix: 'shop:'}\n")
	unknown := write(t, "unknown.yaml", servers+"nameMapper: !<com.example.Mapper> {}\n")
	for flags, want := range map[string]int{
		known + " --unmapped-names":      cli.ExitUsage,
		unknown + " --unmapped-names":    cli.ExitUsage,
		unknown:                          cli.ExitUsage,
		unknown + " --name-prefix=":      cli.ExitUsage,
		unknown + " --name-prefix shop:": 0,
		none + " --unmapped-names":       0,
		known:                            0,
	} {
		for _, command := range []string{"run -n %s 1001 -- true", "watch --for 1ms %s 1001"} {
			line := fmt.Sprintf(command, "--map carts --codec kryo5 --key-type long --config "+flags)
			code, _, stderr := here(t, strings.Fields(line)...)
			require.Equal(t, want, code, "%s: %s", line, stderr)
			require.Equal(t, want == cli.ExitUsage, strings.Contains(stderr, "--name-prefix"), "%s: %s", line, stderr)
			require.NotRegexp(t, "or (use )?--unmapped-names", stderr, line)
		}
	}
}

func TestDoctorSaysThatItDoesNotCompareTheCodecOfAGroupedLock(t *testing.T) {
	t.Parallel()
	const value, caveat = "h+SMPiUh63S4kPHUKRHgRg", "codec of its values was not compared"
	server := redistest.Start(t)
	service(t, server, "HSET plain JAVA",
		"HSET stock "+value+" "+javaThread+" "+value+":"+javaThread+":expire_time 99999999999999")
	require.Contains(t, compared(t, 0, "--redis", server.URL(), "--lock", "stock"), caveat)
	require.NotContains(t, compared(t, 0, "--redis", server.URL(), "--lock", "plain"), caveat)
}
