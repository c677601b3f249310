//go:build unix

package main

import (
	"crypto/sha1" //nolint:gosec // EVALSHA names a script by its SHA-1; nothing is protected by it.
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/demo"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/lua"
)

// wrongArguments are command lines, and what the tool says of each. EMPTY is an empty file.
var wrongArguments = map[string]string{
	"nonsense":                       `unknown command "nonsense"; if it is the name of a lock, try: redlatch inspect nonsense`,
	"free job":                       `unknown command "free"; did you mean "redlatch unlock"?`,
	"--nonsense":                     "unknown flag: --nonsense; see redlatch --help",
	"run":                            "needs a lock name and a command",
	"run --hold-at-least -1s j -- l": "--hold-at-least is -1s; must be between 1ms and 100 years",
	"run --hold-at-least 9s --lease 1s j -- l":  "increase that limit",
	"run --hold-at-least 9s --kind read j -- l": "cannot be used with --kind read",
	"run job ls":                                `put "--" between the lock's name and the command`,
	"run a b -- ls":                             `one name before "--", not 2`,
	"run job --":                                `no command after "--"`,
	"run -- ls":                                 `one name before "--", not 0`,
	"run --wait -2s job -- ls":                  "--wait is -2s",
	"run --lease -1s job -- ls":                 "--lease is -1s; must be between 100ms and 100 years",
	"run --max-hold 1ms job -- ls":              "--max-hold is 1ms; must be between 100ms and 100 years",
	"run --grace -1s job -- ls":                 "--grace is -1s",
	"run --lease 1us job -- ls":                 "--lease is 1µs; must be between 100ms and 100 years",
	"run --lease 9s --max-hold 9s j -- ls":      "use only one of them",
	"run --grace 11s job -- ls":                 "--grace is 11s; must be at most 10s, a third of --watchdog-timeout",
	"run --watchdog-timeout 1ms j -- ls":        "--watchdog-timeout is 1ms; must be between",
	"run --redis nowhere job -- ls":             `--redis is "nowhere"`,
	"run --username me job -- ls":               "--username is set without a password",
	"run --redis redis://pw@h:1 j -- ls":        "the user in --redis is set without a password; put a colon before a password",
	"run --password-file /none j -- ls":         "--password-file cannot be read",
	"run --password-file EMPTY j -- ls":         "which is empty",
	"run --tls-ca /none job -- ls":              "--tls-ca cannot be read",
	"run --tls-ca EMPTY job -- ls":              "contains no PEM certificate",
	"run --redis a:1,b:2 j -- ls":               "--redis lists 2 servers; add --cluster or --sentinel NAME",
	"ls --primary --redis a:1,b:2":              "--primary takes only the address",
	"run --redis a:1 --redis b:2 j -- ls":       "--redis lists 2 servers",
	"run --redis redis://:1,2@h j -- ls":        "--redis has a comma in an address; write %2C",
	"run --kind x job -- ls":                    "the kinds are: plain, fair, read, write, fenced",
	"run -E 256 job -- ls":                      "--conflict-exit-code is 256",
	"run -n --wait 1s job -- ls":                "[no-wait wait]",
	"run --label a\u00e9 job -- ls":             "--label is",
	"run --permits 0 job -- ls":                 "--permits is 0; must be between 1 and 2147483647",
	"run --resize job -- ls":                    "--resize needs --permits N",
	"run --permits 2 --kind plain j -- ls":      "use only one of them",
	"run --permits 2 --hold-at-least 1s j -- l": "cannot be used with --permits",
	"acquire job":                               "acquire needs --lease",
	"acquire job --lease 0":                     "--lease is 0s; must be between 100ms and 100 years",
	"acquire job --lease 1m --kind read":        "read locks do not support tickets",
	"acquire job --lease 1m --permits -1":       "--permits is -1",
	"release":                                   `release needs one ticket or "-", not 0 arguments`,
	"release -":                                 "the ticket is empty",
	"release job":                               `free a lock by its name with "redlatch unlock"`,
	"release rl1.AAAA":                          "it is truncated or corrupted",
	"watch --every 1us job":                     "--every is 1µs",
	"top --sort x":                              "must be waiting, rate, held or name",
	"run --cluster --redis nowhere j -- ls":     `--redis is "nowhere"`,
	"run --cluster --database -1 j -- ls":       "the database in --redis or --database is -1; must be between 0",
	"run --cluster --sentinel m j -- ls":        "[cluster sentinel]",
	"run --sentinel m --redis h:1/2 j -- ls":    "--redis is",
	"run --config a --redis h:1 j -- ls":        "[config redis]",
	"run --config a --sentinel m j -- ls":       "[config sentinel]",
	"run --config /none j -- ls":                "--config: config: open /none",
	"run --config EMPTY j -- ls":                "--config: read EMPTY: config: the YAML has no section",
	"demo --sentinel m":                         "specify one with --redis",
	"demo --cluster":                            "specify one with --redis",
	"demo --database 3":                         "no server was given for --database 3; specify one with --redis",
	"demo --tls-server-name x":                  "specify one with --redis",
	"demo extra":                                `takes no arguments, but got "extra"`,
	"demo --kind fast":                          "must be one of: plain",
	"demo --workers 99":                         "99 workers; must be between 1 and 64",
	"demo --for 1h":                             "demo length is 1h0m0s; must be between 500ms and 10m",
	"demo --for x":                              "invalid argument",
	"demo --plain --json":                       "[json plain]",
	"demo --username me":                        "specify one with --redis",
	"demo --redis nowhere":                      `--redis is "nowhere"`,
	"scripts --source nothing":                  "the scripts are: acquire, ",
	"scripts x":                                 "takes no arguments",
	"ls a b":                                    "accepts at most 1 arg(s), received 2",
	"ls --limit -1":                             "--limit is -1",
	"inspect":                                   "needs one lock name, not 0 arguments",
	"unlock a b":                                "needs one lock name, not 2 arguments",
	"fair drop a":                               "needs a lock name and an owner",
	"inspect --tls-cert x job":                  "[tls-cert tls-key]",
	"inspect --tls-cert x --tls-key y job":      "--tls-cert and --tls-key cannot be used",
	"version x":                                 "takes no arguments",
}

func TestWrongArgumentsSayWhatToDo(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "empty")
	require.NoError(t, os.WriteFile(empty, nil, 0o600))
	files := strings.NewReplacer("EMPTY", empty)
	for line, want := range wrongArguments {
		line, want = files.Replace(line), files.Replace(want)
		code, stdout, stderr := here(t, strings.Fields(line)...)
		require.Equal(t, cli.ExitUsage, code, line)
		require.Empty(t, stdout, line)
		require.Contains(t, stderr, want, line)
		require.True(t, strings.HasPrefix(stderr, "redlatch: "), line)
		require.Equal(t, 1, strings.Count(stderr, "\n"), "one line: %s", line)
		require.NotContains(t, stderr, "2@h", "no part of a password")
	}
}

func TestHelpDocumentsTheExitCodes(t *testing.T) {
	for _, args := range [][]string{{"help"}, {"--help"}, {}, {"help", "run"}} {
		code, stdout, _ := here(t, args...)
		require.Equal(t, 0, code)
		for _, line := range []string{"Exit codes:", "\n  64 ", "\n  69 ", "\n  75 ", "\n  76 ", "\n  126 ", "\n  127 ", "\n  128+n "} {
			require.Contains(t, stdout, line)
		}
	}
}

func TestHelpListsTheCommandsOnTheFirstScreen(t *testing.T) {
	const rows, columns = 24, 80
	for _, args := range [][]string{{"help"}, {"--help"}, {}} {
		_, stdout, _ := here(t, args...)
		lines := strings.Split(stdout, "\n")
		require.Greater(t, len(lines), rows, "the explanations follow the list")
		for _, line := range lines[:rows] {
			require.LessOrEqual(t, len(line), columns, "a wrapped line takes two rows: %s", line)
		}
		screen := strings.Join(lines[:rows], "\n")
		for _, cmd := range newRoot(cli.Stdio{}).Commands() {
			if cmd.IsAvailableCommand() {
				require.Contains(t, screen, "\n  "+cmd.Name()+" ")
			}
		}
		require.Contains(t, stdout, rootHelp)
	}
	_, stdout, _ := here(t, "ls", "--help")
	require.Contains(t, stdout, "--limit")
	require.NotContains(t, stdout, rootHelp)
}

func TestScriptsAreListedWithTheirSHA1(t *testing.T) {
	code, table, _ := here(t, "scripts")
	require.Equal(t, 0, code)
	code, text, _ := here(t, "scripts", "--json")
	require.Equal(t, 0, code)
	var list []scriptJSON
	require.NoError(t, json.Unmarshal([]byte(text), &list))
	require.Len(t, list, len(lua.Catalog()))
	for _, s := range list {
		require.Contains(t, table, s.Name)
		require.Contains(t, table, s.SHA1)
		require.NotEmpty(t, s.Purpose)
		require.NotEmpty(t, s.Replies)
		code, source, _ := here(t, "scripts", "--source", s.Name)
		require.Equal(t, 0, code)
		sum := sha1.Sum([]byte(source)) //nolint:gosec // see the import
		require.Equal(t, s.SHA1, hex.EncodeToString(sum[:]), "byte for byte")
	}
}

func TestScriptIsPrintedWithItsCommentsAndFiles(t *testing.T) {
	code, text, _ := here(t, "scripts", "--annotated", "acquire_in_line")
	require.Equal(t, 0, code)
	want, _ := lua.Annotated("acquire_in_line")
	require.Equal(t, want, text)
	require.Contains(t, text, "lua/plain/acquire.lua")

	code, _, message := here(t, "scripts", "--annotated", "lock")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, message, "acquire_in_line")
}

func TestVersionSaysWhatTheProgramWasBuiltFrom(t *testing.T) {
	b := buildOf(&debug.BuildInfo{Main: debug.Module{Version: "v1.2.3"}, Settings: []debug.BuildSetting{
		{Key: "vcs.revision", Value: "abc"}, {Key: "vcs.time", Value: "2026-01-02T03:04:05Z"}, {Key: "vcs.modified", Value: "true"},
	}})
	var text strings.Builder
	require.NoError(t, printVersion(&text, b, false))
	require.Contains(t, text.String(), "redlatch v1.2.3 (revision abc from 2026-01-02T03:04:05Z, modified), go1.")
	require.Equal(t, "unknown", buildOf(nil).Version)

	code, stdout, _ := here(t, "version", "--json")
	require.Equal(t, 0, code)
	var read build
	require.NoError(t, json.Unmarshal([]byte(stdout), &read))
	require.NotEmpty(t, read.Version)
	require.NotEmpty(t, read.Platform)
}

func TestDemoEndsWithAVerdictAndItsExitCode(t *testing.T) {
	t.Parallel()
	code, stdout, stderr := here(t, "demo", "--for", "10s", "--hold", "200ms", "--lease", "10s", "--crash=false")
	require.Equal(t, 0, code, stderr)
	require.Contains(t, stdout, "\nOK      ")
	require.Contains(t, stdout, "overlaps 0")
	require.Empty(t, stderr)

	require.Contains(t, shortDemo(t, "--workers", "2", "--json"), `"event":"verdict","ok":true`)
}

func TestAnUnreachableServerIsUnavailable(t *testing.T) {
	for _, line := range []string{"demo --redis redis://127.0.0.1:1", "run --redis redis://127.0.0.1:1 job -- true"} {
		code, _, stderr := here(t, strings.Fields(line)...)
		require.Equal(t, cli.ExitUnavailable, code)
		require.Contains(t, stderr, "127.0.0.1:1")
		require.Equal(t, 1, strings.Count(stderr, "\n"))
	}
}

func TestDemoWithJavaSaysWhatToInstall(t *testing.T) {
	server := redistest.Start(t)
	t.Setenv("PATH", t.TempDir())
	t.Setenv("JAVA_HOME", "")
	code, _, stderr := here(t, "demo", "--java", "--redis", server.URL())
	require.Equal(t, cli.ExitUnavailable, code)
	require.Contains(t, stderr, "no java to run the Java agent with")
	require.Contains(t, stderr, "install a JDK 17 or newer and Maven")
}

func TestDemoUsesAnotherLockOnASharedServer(t *testing.T) {
	var f demoFlags
	var cmd cobra.Command
	f.Register(&cmd, "")
	f.kind, f.options.For, f.options.Hold = "plain", demo.MinFor, demo.MinHold
	require.NoError(t, f.complete(cli.Stdio{}))
	require.Equal(t, demoLock, f.options.Name)
	f.options.Name = ""
	require.NoError(t, cmd.Flags().Set("redis", "redis://127.0.0.1:6379"))
	require.NoError(t, f.complete(cli.Stdio{}))
	require.Equal(t, demoLockShared, f.options.Name)
}

func TestStyleFollowsTheEnvironment(t *testing.T) {
	style := func(env ...string) demo.Style {
		return styleOf(func(name string) string {
			for _, setting := range env {
				if value, found := strings.CutPrefix(setting, name+"="); found {
					return value
				}
			}
			return ""
		})
	}
	require.Equal(t, demo.Style{Colour: true, Unicode: true}, style())
	require.Equal(t, demo.Style{Colour: false, Unicode: true}, style("NO_COLOR=1", "LANG=de_DE.UTF-8"))
	require.Equal(t, demo.Style{Colour: true, Unicode: false}, style("LANG=C"))
	require.Equal(t, demo.Style{Colour: true, Unicode: true}, style("LANG=C", "LC_ALL=C.utf8"))
}
