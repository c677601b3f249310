//go:build unix

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/codec"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/valuehash"
)

// stage has the servers and the files that all mixes share.
type stage struct {
	places map[string]place // by topology
	other  *redistest.Server
	dir    string
}

// place is a topology with one master.
type place struct {
	master              *redistest.Server
	address, masterName string // what the tool is told
	flags               string // the plainest flags for the master
}

func newStage(t *testing.T) *stage {
	t.Helper()
	options := []redistest.Option{redistest.WithPassword("sesame"), redistest.WithReplicas(0), redistest.WithMasters(1), redistest.Steady()}
	single := redistest.Start(t, redistest.WithPassword("sesame"))
	node := redistest.StartCluster(t, options...).Nodes()[0]
	sentinels := redistest.StartSentinel(t, options...)
	s := &stage{other: redistest.Start(t), dir: t.TempDir(), places: map[string]place{
		"":         {master: single, address: single.Addr()},
		"cluster":  {master: node.Server, address: node.Addr(), flags: "--cluster"},
		"sentinel": {master: sentinels.Master(t).Server, address: sentinels.Sentinels()[0].Addr(), masterName: sentinels.MasterName()},
	}}
	for _, p := range s.places {
		p.master.Do(t, "ACL", "SETUSER", "ops", "on", ">right", "allkeys", "allchannels", "allcommands")
	}
	s.other.ResetStats(t)
	for name, text := range map[string]string{
		"right": "right\n", "wrong": "wrong\n", "sesame": "sesame\n", "job": "echo begun; exit $1\n",
		"other.yaml":           "singleServerConfig: {address: '" + s.other.URL() + "'}\n",
		"application.yml":      "spring.redis.redisson.file: file:" + s.path("other.yaml") + "\n",
		"application-prod.yml": "spring.redis.redisson.file: file:" + s.path("redisson.yaml") + "\n",
	} {
		require.NoError(t, os.WriteFile(s.path(name), []byte(text), 0o600))
	}
	return s
}

func (s *stage) path(name string) string { return filepath.Join(s.dir, name) }

// lockName is the name of the lock in the code, or the key of the map. Each codec encodes the
// address differently.
func (m mix) lockName() string {
	if m.hasLongKey() {
		return "1001"
	}
	return "ann@example.com"
}

func (m mix) hasLongKey() bool { return strings.Contains(m.ofMap.given, "--key-type long") }

// prepare empties the master, writes the file and sets the variables.
func (s *stage) prepare(t *testing.T, m mix) *user {
	t.Helper()
	p := s.places[m.server.topology]
	fill := strings.NewReplacer("<address>", p.address, "<master>", p.masterName, "<logIn>", m.logIn.logIn, "<query>", m.logIn.query,
		"<file>", s.path("redisson.yaml"), "<springFile>", s.path("application.yml"), "<otherFile>", s.path("other.yaml"),
		"<right>", s.path("right"), "<wrong>", s.path("wrong"), "<sesame>", s.path("sesame"))
	var lines []string
	for _, w := range m.ways() {
		lines = append(lines, fill.Replace(w.file))
	}
	require.NoError(t, os.WriteFile(s.path("redisson.yaml"), []byte(strings.Join(lines, "\n")), 0o600))

	u := &user{t: t, mix: m, place: p, conn: p.master.Dial(t), job: "sh " + s.path("job"), key: keyOf(t, m)}
	t.Setenv(cli.EnvRedis, s.other.URL())
	for word := range strings.FieldsSeq(fill.Replace(m.server.given + " " + m.logIn.given + " " + m.output.given)) {
		if name, value, _ := strings.Cut(word, "="); strings.HasPrefix(name, "REDLATCH_") {
			t.Setenv(name, value)
		} else {
			u.flags = append(u.flags, word)
		}
	}
	u.holds = u.key
	if u.isSemaphore() {
		u.holds = config.Suffixed(u.key, "timeout")
	}
	u.do("FLUSHALL")
	u.do("SELECT", m.server.database)
	return u
}

// keyOf returns the key that Java would lock.
func keyOf(t *testing.T, m mix) string {
	t.Helper()
	prefix := m.prefix.prefix
	if m.ofMap.given == "" {
		return prefix + m.lockName()
	}
	encoded, err := codec.Encode(m.ofMap.codec, m.lockName())
	if m.hasLongKey() {
		encoded, err = codec.Encode(m.ofMap.codec, int64(1001))
	}
	require.NoError(t, err)
	return prefix + "{" + prefix + "carts}:" + valuehash.Of(encoded) + ":" + m.kind.suffix
}

// user types commands with the settings of one mix.
type user struct {
	mix
	t          *testing.T
	place      place
	conn       *redistest.Conn // to the database that the mix means
	flags      []string        // for all commands
	key, holds string          // the lock's key, and the key with its holders
	job        string          // prints a line, and exits with its argument
	onOutput   func()
}

func (u *user) isSemaphore() bool { return strings.HasPrefix(u.kind.given, "--permits") }

func (u *user) do(command ...string) redistest.Reply {
	u.t.Helper()
	reply, err := u.conn.Do(command...)
	require.NoError(u.t, err)
	return reply
}

// leaseLeft asks the server how long the lock is held. It returns 0 for a free lock.
func (u *user) leaseLeft() time.Duration {
	u.t.Helper()
	if !u.isSemaphore() || u.do("EXISTS", u.holds).Int() == 0 {
		return max(time.Duration(u.do("PTTL", u.holds).Int())*time.Millisecond, 0)
	}
	var ends float64
	_, err := fmt.Sscan(u.do("ZRANGE", u.holds, "0", "0", "WITHSCORES").Texts()[1], &ends)
	require.NoError(u.t, err)
	return time.Until(time.UnixMilli(int64(ends)))
}

// acquiredByAnother takes the lock for an hour without the settings of the mix, and returns the
// ticket.
func (u *user) acquiredByAnother() string {
	u.t.Helper()
	password := os.Getenv(cli.EnvPassword)
	u.t.Setenv(cli.EnvPassword, "")
	defer u.t.Setenv(cli.EnvPassword, password)
	line := fmt.Sprintf("acquire -n --lease 1h --redis %s/%s %s %s %s", u.place.master.URL(), u.server.database, u.place.flags, u.kind.given, u.key)
	stdout, _ := exits(u.t, 0, strings.Fields(line)...)
	return strings.TrimSpace(stdout)
}

// types runs a command line, checks its exit code, and returns its output. In the line, NAME, KEY
// and LOCK stand for the lock, as the commands that take it, those that look at it, and doctor name
// it. PREFIX stands for the flag of the name mapper.
func (u *user) types(want int, line string) string {
	u.t.Helper()
	naming, key := u.prefix.given, u.key
	if u.ofMap.given != "" {
		naming += " " + u.ofMap.given + " " + strings.Replace(u.kind.given, "--permits 1", "--kind permits", 1)
		key = naming + " " + u.lockName()
	}
	spelt := map[string]string{
		"NAME":   u.prefix.given + " " + u.ofMap.given + " " + u.kind.given + " " + u.lockName(),
		"KEY":    key,
		"PREFIX": u.prefix.given,
		"LOCK":   naming + " --lock " + u.lockName(),
	}
	words := strings.Fields(line)
	args := append([]string{words[0]}, u.flags...)
	for _, word := range words[1:] {
		if long, found := spelt[word]; found {
			word = long
		}
		args = append(args, strings.Fields(word)...)
	}
	stdout, stderr := u.executes(want, args)
	if u.output.given != "" && words[0] == "run" {
		requireJSON(u.t, stderr)
	} else if u.output.given != "" {
		requireJSON(u.t, stdout)
	}
	return stdout
}

// shows is like types, for a command whose output must have the key.
func (u *user) shows(want int, line string) string {
	u.t.Helper()
	stdout := u.types(want, line)
	require.Contains(u.t, stdout, u.key, line)
	return stdout
}

// executes runs the tool, with the password for --askpass as its input.
func (u *user) executes(want int, args []string) (stdout, stderr string) {
	u.t.Helper()
	var out, errors bytes.Buffer
	code := execute(u.t.Context(), args, cli.Stdio{In: strings.NewReader("right\n"), Err: &errors, Out: writerFunc(func(b []byte) (int, error) {
		if u.onOutput != nil {
			u.onOutput()
		}
		return out.Write(b)
	})})
	require.Equal(u.t, want, code, "%s\n%s%s", args, &out, &errors)
	return out.String(), errors.String()
}

func requireJSON(t *testing.T, text string) {
	t.Helper()
	for values := json.NewDecoder(strings.NewReader(text)); values.More(); {
		require.NoError(t, values.Decode(new(map[string]any)), text)
	}
}
