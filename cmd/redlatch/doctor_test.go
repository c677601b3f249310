//go:build unix

package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/doctor"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/free"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/lua"
	"github.com/redlatch/redlatch/rlock"
)

// patientFile has a long timeout: doctor warns of a round trip that takes a quarter of it.
func patientFile(t *testing.T, url string) string {
	t.Helper()
	return write(t, "redisson.yaml", "singleServerConfig: {address: '"+url+"', timeout: 60000}")
}

func TestDoctorSaysWhatIsWrongAndHowBad(t *testing.T) {
	t.Parallel()
	const user = "user on >word ~redlatch-doctor* ~{redlatch-doctor* ~redisson_* +@all "
	for name, c := range map[string]struct {
		code    int
		words   []string
		args    []string
		options []redistest.Option
	}{
		"healthy":        {0, []string{"passed to a waiter", "round trip"}, nil, []redistest.Option{redistest.WithConfig("appendonly", "yes")}},
		"without a file": {cli.ExitFailed, []string{"warning", "no append-only file"}, nil, nil},
		"evicts": {cli.ExitFaulty, []string{"error", "maxmemory-policy allkeys-lru", "Set maxmemory-policy to noeviction"}, nil,
			[]redistest.Option{redistest.WithConfig("maxmemory", "100mb"), redistest.WithConfig("maxmemory-policy", "allkeys-lru")}},
		"deaf": {cli.ExitFaulty, []string{"lacks permissions that some locks require", "&redisson_* +publish +subscribe", "Java waiters are not notified"}, []string{"--username", "user", "--password-file", write(t, "password", "word")},
			[]redistest.Option{redistest.WithUser(user + "resetchannels")}},
		"without rights": {cli.ExitFaulty, []string{" lacks permissions that some locks require: ", "'hset' command."},
			[]string{"--no-trial", "--username", "user", "--password-file", write(t, "password", "word")},
			[]redistest.Option{redistest.WithUser(user + "allchannels -hset")}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t, c.options...)
			code, stdout, stderr := here(t, append([]string{"doctor", "--config", patientFile(t, server.URL())}, c.args...)...)
			require.Equal(t, c.code, code, "%s%s", stdout, stderr)
			for _, words := range c.words {
				require.Contains(t, stdout, words)
			}
			require.Empty(t, fixture.Locks(server.Snapshot(t).Keys()), "the trial leaves nothing behind")
		})
	}
}

func TestDoctorAcceptsEitherWayToReadTheClock(t *testing.T) {
	t.Parallel()
	server, password := redistest.Start(t), write(t, "password", "word")
	for without, words := range map[string]string{
		"-time": "is allowed to run all required commands", "-pexpireat -persist": "is allowed to run all required commands", "-time -persist": "'time' command",
	} {
		server.Do(t, strings.Fields("ACL SETUSER user on >word ~* &* +@all "+without)...)
		_, stdout, _ := here(t, "doctor", "--no-trial", "--redis", "redis://"+server.Addr(), "--username", "user", "--password-file", password)
		require.Contains(t, stdout, words, without)
	}
}

// A job that runs doctor with a user who lacks a right would fill the server. Without each of these
// commands, a script stops half-way.
func TestDoctorLeavesNothingBehindWhenACommandIsForbidden(t *testing.T) {
	t.Parallel()
	server, password := redistest.Start(t), write(t, "password", "word")
	for _, command := range []string{"hset", "pexpire", "get", "zrem"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			server.Do(t, "ACL", "SETUSER", command, "on", ">word", "~*", "&*", "+@all", "-"+command)
			code, stdout, _ := here(t, "doctor", "--redis", "redis://"+server.Addr(), "--username", command, "--password-file", password, "--name", command)
			require.Equal(t, cli.ExitFaulty, code)
			require.Contains(t, stdout, "See the ACL rule in docs/operations.md")
			fixture.Until(t, func() bool {
				return !slices.ContainsFunc(fixture.Locks(server.Snapshot(t).Keys()), func(key string) bool { return strings.Contains(key, command+":") })
			})
		})
	}
}

func TestKeysOfATrialEndAlsoWhenTheUserMayNotDeleteThem(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithUser("user on >word ~* &* +@all -del"))
	servers, err := locks.Open(t.Context(), config.Config{Servers: config.Single("redis://" + server.Addr()), Username: "user", Password: "word"}, "")
	require.NoError(t, err)
	defer servers.Close()
	server.Do(t, "SET", "redisson_lock_token:{trial}", "1")
	server.Do(t, "RPUSH", "redisson_lock_queue:{trial}", "a")
	require.NoError(t, free.Leftovers(t.Context(), servers, "trial"))
	fixture.Until(t, func() bool { return server.Do(t, "DBSIZE").Int() == 0 })
}

// The advice for one fault does not help with another one. A fault of the server is said once.
func TestDoctorSaysThatTheMemoryIsFull(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithConfig("appendonly", "yes"), redistest.WithConfig("maxmemory", "100kb"))
	for _, flags := range [][]string{nil, {"--no-trial"}} {
		code, stdout, stderr := here(t, append([]string{"doctor", "--redis", server.URL()}, flags...)...)
		require.Equal(t, cli.ExitFaulty, code, stderr)
		require.Contains(t, stdout, "% of its maxmemory")
		require.Equal(t, 1-len(flags), strings.Count(stdout, "The server is out of memory"))
		require.NotContains(t, stdout, "docs/operations.md")
	}
}

func TestDoctorTriesTheRightsForAllCommandsOfTheScripts(t *testing.T) {
	var tried []string
	for _, command := range doctor.Needed {
		tried = append(tried, strings.Fields(command)[0])
	}
	ofCounters := regexp.MustCompile(`^(semaphore|permits|counter|countdown)_`)
	calls := regexp.MustCompile(`redis\.p?call\('(\w+)'`)
	for _, script := range lua.Catalog() {
		allowed := tried
		if ofCounters.MatchString(script.Name) { // a user who only takes locks does not need these scripts
			allowed = append([]string{"incrby", "persist", "zcard", "zcount"}, tried...)
		}
		for _, call := range calls.FindAllStringSubmatch(script.Source, -1) {
			if !strings.HasSuffix(strings.ToLower(call[1]), "publish") {
				require.Contains(t, allowed, strings.ToLower(call[1]), script.Name)
			}
		}
	}
}

func TestDoctorNoticesAServiceThatReadsScripts(t *testing.T) {
	t.Parallel()
	relay := redistest.NewRelay(t, redistest.Start(t, redistest.WithConfig("appendonly", "yes")))
	relay.OnRequest(redistest.ManagedProxy(true))
	code, stdout, stderr := here(t, "doctor", "--config", patientFile(t, relay.URL()))
	require.Equal(t, 0, code, "%s%s", stdout, stderr)
	require.Contains(t, stdout, "inspects scripts before running them")
	require.Contains(t, stdout, "A fair lock was acquired")
}

func TestDoctorFindsOldJavaServicesOnACluster(t *testing.T) {
	t.Parallel()
	server := redistest.StartCluster(t, redistest.WithReplicas(0)).MasterOf(t, "job").Server
	servers := config.Cluster("redis://" + server.Addr())
	lock := rlock.New(fixture.Client(t, config.Config{Servers: servers, ShardedSubscriptionMode: config.ShardedSubscriptionOff}, nil), "job")
	fixture.Take(t, lock)
	fixture.Start(t, lock) // it listens as Redisson before 3.22 does
	fixture.AwaitWaiter(t, server, "job")
	code, stdout, stderr := here(t, "doctor", "--no-trial", "--cluster", "--redis", server.Addr())
	require.Equal(t, cli.ExitFailed, code, stderr)
	require.Contains(t, stdout, "Some clients listen to plain messages")
}

func TestDoctorSaysWhichServerIsTheMaster(t *testing.T) {
	t.Parallel()
	servers := redistest.StartReplicated(t, 1)
	code, stdout, stderr := here(t, "doctor", "--redis", servers.Replicas()[0].URL())
	require.Equal(t, cli.ExitFaulty, code, stderr)
	require.Contains(t, stdout, "Use its master, which is "+servers.Master().Addr())
	require.Equal(t, 1, strings.Count(stdout, "lock does not work"))
	require.NotContains(t, stdout, "docs/operations.md")
}

func TestDoctorFindsLocksThatNeedHelp(t *testing.T) {
	t.Parallel()
	const java = "8743c9c0-0795-4907-87fd-6c719a6b4586:47"
	server := redistest.Start(t)
	server.Do(t, "HSET", "forever", java, "1")
	server.Do(t, "RPUSH", "redisson_lock_queue:{stuck}", java)
	server.Do(t, "ZADD", "redisson_lock_timeout:{stuck}", "99999999999999", java)
	code, stdout, stderr := here(t, "doctor", "--no-trial", "--json", "--redis", server.URL())
	require.Equal(t, cli.ExitFailed, code, stderr)
	require.Contains(t, stdout, `"command":"redlatch unlock forever --redis `+server.URL()+`"`)
	require.Contains(t, stdout, `"command":"redlatch fair drop stuck `+java+` --redis `+server.URL()+`"`)
	require.NotContains(t, stdout, "passed to a waiter")
}

func TestDoctorWarnsOfDeadSentinelsUntilTheyAreForgotten(t *testing.T) {
	t.Parallel()
	servers := redistest.StartSentinel(t, redistest.WithReplicas(1), redistest.Steady())
	sentinels := servers.Sentinels()
	// A sentinel needs a moment to notice that another one has died.
	once := func(alive string, addresses ...string) (stdout string) {
		fixture.Until(t, func() bool {
			_, stdout, _ = here(t, "doctor", "--no-trial", "--sentinel", servers.MasterName(), "--redis", strings.Join(addresses, ","))
			return strings.Contains(stdout, "Live sentinels: "+alive)
		}, alive)
		return stdout
	}
	const warning, advice = "warning  Live sentinels", "SENTINEL RESET"
	last := sentinels[0]
	require.NotContains(t, once("3 of the 3", last.URL()), advice)
	sentinels[2].Kill(t)
	require.NotContains(t, once("2 of the 3", last.URL()), advice)

	sentinels[1].Kill(t)
	stdout := once("1 of the 3", last.URL())
	require.Contains(t, stdout, warning)
	require.Contains(t, stdout, advice)

	last.Do(t, "SENTINEL", "RESET", servers.MasterName())
	require.NotContains(t, once("1 of the 1", last.URL()), advice)
	require.Contains(t, once("1 of the 3", servers.Addresses()...), warning, "configured sentinels count too")
}
