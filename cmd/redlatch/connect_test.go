//go:build unix

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestTLSInsecureAcceptsAnyCertificateAndWarns(t *testing.T) {
	server := redistest.Start(t, redistest.WithTLS())
	code, _, stderr := here(t, "ls", "--redis", server.URL())
	require.Equal(t, cli.ExitUnavailable, code, stderr)
	code, _, stderr = here(t, "ls", "--redis", server.URL(), "--tls-insecure")
	require.Zero(t, code, stderr)
	require.Contains(t, stderr, "certificate is not checked")
	code, _, stderr = here(t, "ls", "--redis", "redis://"+server.Addr(), "--tls-insecure")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stderr, "--tls-insecure is set, but the address is redis://")
}

func TestAPasswordInAQueryIsNeverShown(t *testing.T) {
	server := redistest.Start(t, redistest.WithPassword("hunter2"))
	server.Do(t, "HSET", "order", "8743c9c0-0795-4907-87fd-6c719a6b4586:1", "1")
	address := "redis://" + server.Addr()
	code, _, stderr := here(t, "ls", "--redis", address+"?password=hunter2")
	require.Zero(t, code, stderr)
	for _, query := range []string{"?password=hunter2&db=0", "?password=hunter22", "?password=a,hunter2", "?password=a&hunter2=", "?pwd=hunter2"} {
		for _, command := range []string{"inspect order", "ls --cluster", "doctor"} {
			_, stdout, stderr := here(t, append(strings.Fields(command), "--redis", address+query)...)
			require.NotContains(t, stdout+stderr, "hunter2", "%s %s", command, query)
		}
	}
}

func TestUnverifiedCertificatesAreReported(t *testing.T) {
	server := redistest.Start(t, redistest.WithTLS())
	authority := server.Do(t, "CONFIG", "GET", "tls-ca-cert-file").Map()["tls-ca-cert-file"]
	file := func(mode string) string {
		return write(t, mode+".yaml", "singleServerConfig:\n  address: "+server.URL()+"\nsslVerificationMode: "+mode+"\n")
	}
	for flag, unverified := range map[string]bool{
		"--redis=" + server.URL():                               false,
		"--redis=" + server.URL() + "?ssl_check_hostname=false": false,
		"--redis=" + server.URL() + "?skip_verify=true":         true,
		"--config=" + file("CA_ONLY"):                           false,
		"--config=" + file("NONE"):                              true,
	} {
		code, _, stderr := here(t, "ls", flag, "--tls-ca", authority)
		require.Zero(t, code, stderr)
		require.Equal(t, unverified, strings.Contains(stderr, "--tls-ca has no effect"), flag)
	}
	_, stdout, stderr := here(t, "doctor", "--no-trial", "--config", file("CA_ONLY"), "--tls-insecure")
	require.Contains(t, stdout, "Certificates are not verified", stderr)
	require.NotContains(t, stderr, "--tls-ca has no effect")
}

func TestMisplacedURLShowsNoPassword(t *testing.T) {
	server := redistest.Start(t)
	t.Setenv(cli.EnvRedis, server.URL())
	for _, line := range []string{
		"URL", "help URL", "doctor URL", "doctor -redis=URL", "doctor --cluster=URL", "doctor --sentinel URL", "ls --config URL",
		"inspect URL", "run job -- URL", "run -v --json URL -- true", "run --json --wait URL job -- true",
	} {
		for _, address := range []string{"redis://app:s3cret@" + server.Addr(), server.Addr() + ",password=s3cret/s3cret=,ssl=True"} {
			_, stdout, stderr := here(t, strings.Fields(strings.Replace(line, "URL", address, 1))...)
			require.NotEmpty(t, stdout+stderr, line)
			require.NotContains(t, stdout+stderr, "s3cret", line)
		}
	}
}

// Azure shows its users a connection string for .NET. Nothing listens at its address here.
var connectionStrings = []string{
	"127.0.0.1:1,password=s3cret=,ssl=True,abortConnect=False", "127.0.0.1:1,password=s3cret/s3cret+s3cret=",
	"rediss://127.0.0.1:1,password=s3cret=,ssl=True", "password=s3cret=,127.0.0.1:1",
}

func TestConnectionStringIsRefusedWithAdviceAndNotShown(t *testing.T) {
	for _, text := range connectionStrings {
		t.Setenv(cli.EnvRedis, text)
		file := write(t, "redisson.yaml", "singleServerConfig: {address: '"+text+"'}")
		for _, line := range []string{"ls", "inspect job", "doctor", "run job -- true", "run --json job -- true", "acquire --lease 1m job"} {
			for flags, source := range map[string]string{
				"": "$REDLATCH_REDIS", "--cluster": "$REDLATCH_REDIS", "--config " + file: "address (line 1)", "--redis " + text: "--redis",
				"--primary --redis " + text: "--redis", "--sentinel m --redis 127.0.0.1:1 --redis " + text: "--redis",
			} {
				command, rest, _ := strings.Cut(line, " ")
				stdout, stderr := exits(t, cli.ExitUsage, strings.Fields(command+" "+flags+" "+rest)...)
				require.Contains(t, stderr, source+" is an Azure connection string")
				require.Contains(t, stderr, "a URL such as rediss://:xxxxx@host:port")
				require.Equal(t, 1, strings.Count(stderr, "\n"), stderr)
				require.NotContains(t, stdout+stderr, "s3cret")
			}
		}
	}
}

func TestPasswordThatResemblesAConnectionStringWorks(t *testing.T) {
	t.Parallel()
	address := redistest.Start(t, redistest.WithPassword("a,password=b")).Addr()
	exits(t, 0, "ls", "--redis", "redis://:a%2Cpassword=b@"+address)
	exits(t, 0, "ls", "--redis", "redis://"+address+"?password=a%2Cpassword=b")
	exits(t, 0, "ls", "--config", write(t, "redisson.yaml", "singleServerConfig: {address: 'redis://:a,password=b@"+address+"'}"))
}
