//go:build unix

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/semaphore"
)

func hangByHand(t *testing.T, l redlatch.Locker) {
	t.Helper()
	_, err := l.Lock(context.Background(), redlatch.WithLease(time.Hour))
	require.NoError(t, err)
}

// holdAs stores a lock of a Go holder with a record, and returns the record's key.
func holdAs(t *testing.T, server *redistest.Server, name, owner string, age time.Duration, rest string) string {
	t.Helper()
	key := luacall.RecordKey(name, owner)
	server.Do(t, "HSET", name, owner, "1")
	server.Do(t, "PEXPIRE", name, "600000")
	server.Do(t, "SET", key, strconv.FormatInt((age+time.Hour).Milliseconds(), 10)+" "+rest, "PX", "3600000")
	return key
}

const recordedOwner = "8743c9c0-0795-4907-87fd-6c719a6b4586:4611686854593320741"

// The holder has only the rights of the manual's narrowest rule.
func TestRecordExplainsEachKindOfHolderThatHasGone(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/operations.md")
	require.NoError(t, err)
	server := redistest.Start(t)
	server.Do(t, strings.Fields(string(regexp.MustCompile(`(?m)^ACL SETUSER tenant .*$`).Find(page)))...)
	pod := fixture.Open(t, server.URL(), func(c *config.Config) { c.Username, c.Password, c.OwnerLabel = "tenant", "password", "shop" })
	names := []string{"app:permits"}
	hangByHand(t, semaphore.NewExpirable(fixture.Open(t, server.URL()), "app:permits", semaphore.Total(3)))
	for name, kind := range fixture.EveryKind() {
		hangByHand(t, kind(pod, "app:"+name))
		names = append(names, "app:"+name)
	}
	require.Eventually(t, func() bool { // the multi-lock has two members
		return len(server.Do(t, "KEYS", "*:held:*").Texts()) == len(names)+1
	}, patience, 200*time.Millisecond)
	require.NoError(t, pod.Close())

	host, err := os.Hostname()
	require.NoError(t, err)
	process := regexp.QuoteMeta(host + "/" + strconv.Itoa(os.Getpid()))
	list, _ := exits(t, 0, on(server, "ls")...)
	table, _ := exits(t, 0, on(server, "top --for 100ms")...)
	for _, name := range names {
		out, _ := exits(t, 0, on(server, "inspect "+name)...)
		assert.Regexp(t, `held for [\d.m]+s by (shop@)?`+process+`, in \w+\.hangByHand \(record_test.go:\d+\) < `, out)
		assert.NotContains(t, out, "jstack")
		assert.Regexp(t, `(?m)^`+name+` .* [\d.m]+s +\w+\.hangByHand$`, list)
		assert.Regexp(t, `(?m)^`+name+` [^>]* \w+\.hangByHand$`, table)
	}
	assert.Regexp(t, `app:plain +plain +Go:shop@`+process, list)
}

func TestRecordIsShownInJSONAndBeforeUnlock(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	key := holdAs(t, server, "job", recordedOwner, time.Hour, "1 shop@pod-7/1 main.bill (bill.go:9)")
	for _, line := range []string{"ls --json", "inspect --json job", "top --json --for 100ms"} {
		out, _ := exits(t, 0, on(server, line)...)
		type record struct {
			AgeMs         float64
			Process, Code string
			LeaderOrJob   bool
		}
		var seen struct {
			Oldest  record
			Holders []record
		}
		require.NoError(t, json.NewDecoder(strings.NewReader(out)).Decode(&seen))
		assert.Equal(t, []record{seen.Oldest}, seen.Holders, line)
		assert.InDelta(t, time.Hour.Milliseconds(), seen.Oldest.AgeMs, float64(patience.Milliseconds()))
		assert.Equal(t, record{seen.Oldest.AgeMs, "shop@pod-7/1", "main.bill (bill.go:9)", true}, seen.Oldest, line)
	}
	_, out, _ := here(t, on(server, "inspect "+key)...)
	assert.Contains(t, out, "part of the lock job. ")

	servers, err := locks.Open(t.Context(), config.Config{Servers: config.Single(server.URL())}, "")
	require.NoError(t, err)
	defer servers.Close()
	seen, err := servers.Inspect(t.Context(), "job")
	require.NoError(t, err)
	var question bytes.Buffer
	require.Error(t, confirm(cli.Stdio{In: strings.NewReader("n\n"), Err: &question}, &seen))
	assert.Regexp(t, `(?s)held for 1h0m\d+s by shop@pod-7/1, in main.bill \(bill.go:9\).*a leader or a job.*Free it`, question.String())
}

func TestRecordsOrderTheListBeforeItsLimit(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for i := range 600 { // more than one page of the search
		server.Do(t, "HSET", "java:"+strconv.Itoa(i), "8743c9c0-0795-4907-87fd-6c719a6b4586:47", "1")
	}
	for name, age := range map[string]time.Duration{"a": time.Minute, "y": time.Hour, "z": 10 * time.Minute} {
		holdAs(t, server, name, recordedOwner, age, "0 pod/1 main.f (f.go:1)")
	}
	server.Do(t, "HSET", "z", "mode", "read") // its oldest reader is not its first
	holdAs(t, server, "z", "9"+recordedOwner[1:], 2*time.Hour, "0 old/1 main.g (g.go:1)")
	out, stderr := exits(t, 0, on(server, "ls --sort held --limit 4")...)
	assert.Regexp(t, `^NAME.* HELD +CODE\nz +read +Go:old/1 and 1 more .* 2h0m\d+s +main.g\ny .*\na .*\njava:\d+ .* - +-\n$`, out)
	assert.Contains(t, stderr, "found more than 4 locks")
	exits(t, cli.ExitUsage, on(server, "ls --sort age")...)
}

func TestRecordsAreShownAlsoAfterATimeout(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	holdAs(t, server, "order", recordedOwner, time.Hour, "0 pod/1 main.f (f.go:1)")
	relay := redistest.NewRelay(t, server)
	relay.OnRequest(func(cmd []string) redistest.Action {
		if redistest.Sends("SCAN", "zset")(cmd) { // the search for semaphores never ends
			return redistest.AnswerRESP("*2\r\n$1\r\n7\r\n*0\r\n")
		}
		return redistest.Pass()
	})
	require.Eventually(t, func() bool { // a busy machine can need longer than ls allows
		code, out, _ := here(t, "ls", "--sort", "held", "--timeout", "300ms", "--redis", relay.Addr())
		return code == cli.ExitNotAcquired && strings.Contains(out, "main.f")
	}, patience, time.Millisecond)
}

func TestLsWarnsOfALockThatMayBeAnOldMark(t *testing.T) {
	t.Parallel()
	server, due := redistest.Start(t), time.Now().UTC().Truncate(time.Hour)
	name := "job:" + due.Format(time.RFC3339)
	server.Do(t, "HSET", name, recordedOwner, "1")
	server.Do(t, "EXPIREAT", name, strconv.FormatInt(due.Add(24*time.Hour).Unix(), 10))
	out, stderr := exits(t, 0, on(server, "ls")...)
	assert.Contains(t, out, name)
	assert.Contains(t, stderr, "freeing a mark can repeat the run")
}

func TestRecordOfAnotherProgramStaysText(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	holdAs(t, server, "odd", recordedOwner, time.Minute, "0 \x1b[2J\u009b\a main.f\x1b]0;title\a\r"+strings.Repeat("x", 100_000))
	other := holdAs(t, server, "list", recordedOwner, time.Minute, "")
	server.Do(t, "DEL", other)
	server.Do(t, "RPUSH", other, "x")
	for _, line := range []string{"ls", "ls --json", "top --for 100ms", "inspect odd", "inspect list", "unlock --force odd"} {
		out, _ := exits(t, 0, on(server, line)...)
		assert.NotRegexp(t, "[\x1b\a\r\u009b]|x{257}", out, line)
		assert.Equal(t, line != "inspect list", strings.Contains(out, "main.f?]0;title"), line)
	}
}

func TestRecordThatTheUserMayNotReadFailsNoCommand(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	holdAs(t, server, "app:1", recordedOwner, time.Minute, "0 pod/1 main.f (f.go:1)")
	password := filepath.Join(t.TempDir(), "password")
	require.NoError(t, os.WriteFile(password, []byte("word"), 0o600))
	server.Do(t, strings.Fields("ACL SETUSER tool on >word ~app:* ~redisson_lock* ~redisson_unlock_latch:{redlatch* &* +@all")...)
	for _, line := range []string{"ls", "top --for 100ms", "inspect app:1"} {
		out, _ := exits(t, 0, append(on(server, line), "--username", "tool", "--password-file", password)...)
		assert.Contains(t, out, recordedOwner, line)
		assert.NotContains(t, out, "main.f", line)
	}
}

func TestInspectLeadsFromAJavaHolderToItsThread(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	const thread = "8743c9c0-0795-4907-87fd-6c719a6b4586:47"
	server.KeepConnection(t) // stands for the Java service
	server.Do(t, "HSET", "java", thread, "1")
	holdAs(t, server, "go", thread, time.Minute, "0 pod/1 main.f (f.go:1)")
	for _, rights := range []string{"+client|list", "-client|list"} {
		server.Do(t, "ACL", "SETUSER", "default", rights)
		out, _ := exits(t, 0, on(server, "inspect java")...)
		assert.Contains(t, out, "the number after the colon is the thread's id, so jstack shows the holder's code under #47.", rights)
		out, _ = exits(t, 0, on(server, "inspect go")...)
		assert.NotContains(t, out, "Java", "only Go stores a record, also with WithThreadID")
	}
}
