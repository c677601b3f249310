//go:build unix

package main

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// manualRules returns the manual's ACL lines for a Go service and for the tool.
func manualRules(t *testing.T) (ofService, ofTool string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/operations.md")
	require.NoError(t, err)
	return string(regexp.MustCompile(`(?m)^ACL SETUSER locks on .*$`).Find(page)),
		string(regexp.MustCompile(`(?m)^ACL SETUSER locks \+scan .*$`).Find(page))
}

func TestDoctorHelpsWithTheUserOfAService(t *testing.T) {
	t.Parallel()
	ofService, ofTool := manualRules(t)
	cluster := redistest.StartCluster(t, redistest.WithReplicas(0))
	file := write(t, "redisson.yaml",
		"clusterServersConfig: {nodeAddresses: ['"+cluster.Addresses()[0]+"'], username: locks, password: password, timeout: 60000}")
	after := func(rule string, wantCode, wantErrors int, flags ...string) string {
		t.Helper()
		for _, n := range cluster.Nodes() {
			n.Do(t, strings.Fields(rule)...)
		}
		code, stdout, stderr := here(t, append([]string{"doctor", "--config", file}, flags...)...)
		require.Equal(t, wantCode, code, "%s%s", stdout, stderr)
		require.Equal(t, wantErrors, strings.Count("\n"+stdout, "\nerror "), stdout)
		require.Contains(t, stdout, "no append-only file")
		require.Contains(t, stdout, "round trips")
		require.NotContains(t, stdout, "left behind")
		require.NotContains(t, stdout, `\n`)
		return stdout
	}

	stdout := after(ofService, cli.ExitFaulty, 2)
	require.Equal(t, 1, strings.Count(stdout, ofTool+"\n"), stdout)
	require.Contains(t, stdout, "Set --name")

	stdout = after(ofService, cli.ExitFaulty, 1, "--name", "app:doctor")
	require.Equal(t, 4, strings.Count(stdout, "passed to a waiter"), stdout)

	// The search ends at once, so each master has an error of its own.
	require.Contains(t, after(ofTool, cli.ExitFailed, 0, "--no-trial", "--timeout", "0s"), "Not all locks")
	require.NotContains(t, after(ofTool, cli.ExitFailed, 0, "--no-trial"), "lacks")
}

// The manual lets a service on a single server go without INFO or TIME.
func TestDoctorGoesOnWithoutARightAndItsLineRepairsThat(t *testing.T) {
	t.Parallel()
	ofService, _ := manualRules(t)
	for without, want := range map[string]struct {
		code  int
		still string
	}{
		"-scan": {cli.ExitFailed, "round trips"}, "-info": {cli.ExitFaulty, "round trips"},
		"-time +pexpireat +persist": {cli.ExitFaulty, "role master"},
	} {
		t.Run(without, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t, redistest.WithConfig("appendonly", "yes"))
			server.Do(t, strings.Fields(ofService+" "+without)...)
			args := []string{"doctor", "--no-trial", "--json", "--config", patientFile(t, "redis://locks:password@"+server.Addr())}
			code, stdout, stderr := here(t, args...)
			require.Equal(t, want.code, code, "%s%s", stdout, stderr)
			require.Contains(t, stdout, want.still)
			lines := regexp.MustCompile(`"acl":"(.*?)"`).FindAllStringSubmatch(stdout, -1)
			require.Len(t, lines, 1, stdout)

			server.Do(t, strings.Fields(lines[0][1])...)
			code, stdout, stderr = here(t, args...)
			require.Zero(t, code, "%s%s", stdout, stderr)
		})
	}
}

func TestDoctorClaimsLeftoversOnlyWhereTheACLAllowedAWrite(t *testing.T) {
	t.Parallel()
	for rule, left := range map[string]bool{
		"~* +@all -@write": false, "~redlatch-doctor* ~redisson_unlock_latch:* +@all": false, "~* +@all -del -pexpire": true,
	} {
		t.Run(rule, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t, redistest.WithUser("user on >word &* "+rule))
			code, stdout, stderr := here(t, "doctor", "--redis", "redis://user:word@"+server.Addr())
			require.Equal(t, cli.ExitFaulty, code, stderr)
			require.Equal(t, left, len(fixture.Locks(server.Snapshot(t).Keys())) > 0)
			require.Equal(t, left, strings.Contains(stdout, "left behind"), stdout)
		})
	}
}

func TestDoctorCountsAllDeadWaiters(t *testing.T) {
	t.Parallel()
	const java = "8743c9c0-0795-4907-87fd-6c719a6b4586:"
	server, c := fixture.StartServer(t)
	fixture.Take(t, fairlock.New(c, "job"))
	queue, timeouts := []string{"RPUSH", "redisson_lock_queue:{job}"}, []string{"ZADD", "redisson_lock_timeout:{job}"}
	for i := 1; i <= 126; i++ { // more than inspect shows
		owner, deadline := java+strconv.Itoa(i), time.Now().Add(time.Duration(i)*5*time.Minute)
		queue = append(queue, owner)
		timeouts = append(timeouts, strconv.FormatInt(deadline.UnixMilli(), 10), owner)
	}
	server.Do(t, queue...)
	server.Do(t, timeouts...)
	fixture.Start(t, fairlock.New(fixture.Open(t, server.URL()), "job")) // this waiter is alive
	fixture.Until(t, func() bool {
		return len(server.Do(t, "PUBSUB", "CHANNELS", "redisson_lock__channel:{job}:*").List()) > 0
	})

	code, stdout, stderr := here(t, "doctor", "--no-trial", "--json", "--redis", server.URL())
	require.Equal(t, cli.ExitFailed, code, stderr)
	require.Regexp(t, `job: 126 waiters, .* up to 10h\w+ in total`, stdout)
	require.Contains(t, stdout, "redlatch fair drop job "+java+"1 ")
}

// The manual's rule has no ACL DRYRUN, and a distant waiter gets its lock before it subscribes.
func TestDoctorNamesAMissingRightToSubscribeAtADistantServer(t *testing.T) {
	t.Parallel()
	ofService, ofTool := manualRules(t)
	for command, wantCode := range map[string]int{"subscribe": cli.ExitFaulty, "unsubscribe": cli.ExitFailed} {
		for _, protocol := range []string{"2", "3"} {
			t.Run(command+protocol, func(t *testing.T) {
				t.Parallel()
				server := redistest.Start(t)
				server.Do(t, strings.Fields(ofService)...)
				server.Do(t, strings.Fields(ofTool+" -"+command)...)
				relay := redistest.NewRelay(t, server)
				relay.RoundTrip(80 * time.Millisecond)
				code, stdout, stderr := here(t, "doctor", "--name", "app:doctor", "--redis", "redis://locks:password@"+relay.Addr()+"?protocol="+protocol)
				require.Equal(t, wantCode, code, "%s%s", stdout, stderr)
				require.Contains(t, stdout, "'"+command+"'")
				require.Contains(t, stdout, "+"+command)
			})
		}
	}
}
