package lua_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/lua"
)

// usersData are commands without their key. The hashes come as close to a lock as data does.
func usersData() map[string][]string {
	big := func(fields ...string) []string {
		for i := range 20 {
			fields = append(fields, "sku:"+strconv.Itoa(i), "1")
		}
		return append([]string{"HSET"}, fields...)
	}
	return map[string][]string{
		"a string": {"SET", "teapot"}, "a list": {"RPUSH", "teapot", "cup"}, "a set": {"SADD", "teapot"},
		"a sorted set": {"ZADD", "1", "teapot"}, "a stream": {"XADD", "1-1", "item", "teapot"},
		"one entry":            {"HSET", "item", "teapot"},
		"one count":            {"HSET", "2026-12:7", "1"},
		"a text of an owner":   {"HSET", foreign, "teapot"},
		"three entries":        {"HSET", "a", "1", "b", "2", "c", "3"},
		"an owner as a value":  {"HSET", "a", foreign, "b", foreign},
		"a mode alone":         {"HSET", "mode", "read"},
		"the mode read":        {"HSET", "mode", "read", "retries", "3"},
		"the mode write":       {"HSET", "mode", "write", "path", "/tmp"},
		"another mode":         {"HSET", "mode", "dark", foreign, "1"},
		"data beside an owner": {"HSET", foreign, "1", "item", "teapot"},
		"many entries":         big(),
		"many, and a mode":     big("mode", "read"),
	}
}

// deafFixture is for tests that read no messages, which would block their connection.
func deafFixture(t *testing.T, server *redistest.Server) *fixture {
	t.Helper()
	s := *newFixture(t, server.Client(t), "PUBLISH", "lock")
	s.conn = server.Client(t)
	s.latest += time.Hour.Milliseconds()
	return &s
}

// Each script meets each data under the name of its lock, with and without a TTL and the check for
// another kind.
func TestNoScriptChangesDataUnderTheNameOfALock(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.KeepConnection(t)
	s := deafFixture(t, server)
	for name, data := range usersData() {
		for _, ends := range []bool{false, true} {
			server.Do(t, "FLUSHALL")
			s.do(t, append([]string{data[0], s.lock}, data[1:]...)...)
			if ends {
				s.do(t, "PEXPIRE", s.lock, millis(100*old))
			}
			before := server.Do(t, "DUMP", s.lock).Text()
			for _, e := range everyEffect() {
				for _, ask := range []call{e.ask, lenient(e.ask)} {
					got, _ := ask(s).run(t.Context(), s.conn)
					grant, _ := got.(lua.Grant)
					release, _ := got.(lua.Release)
					require.False(t, grant.Acquired || release.Freed, "%s of %s", e.name, name)
				}
				if e.name == "settle" {
					s.do(t, "DEL", s.latch)
				}
				require.Equal(t, before, server.Do(t, "DUMP", s.lock).Text(), "%s of %s", e.name, name)
			}
			ttl := s.pttl(t, s.lock)
			require.True(t, ends && ttl > 2*old || !ends && ttl == forever, "TTL of %s: %v", name, ttl)
		}
	}
}

// The same for the keys beside a lock whose names somebody could choose, too.
func TestNoScriptChangesDataBesideALock(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.KeepConnection(t)
	s := deafFixture(t, server)
	gate := effect{name: "gate", ask: func(s *fixture) request {
		return untyped(lua.FenceSet(s.lock, s.lock+":newest", 7, old, lua.LetThrough()))
	}}
	beside := map[string]bool{"queue": true, "timeouts": true, "token": true, "note": true, "newest": true}
	for _, e := range append(everyEffect(), gate) {
		r := e.ask(s)
		for k, p := range r.script.Keys {
			for _, name := range []string{"a string", "a list", "a set", "a sorted set", "one entry"} {
				if !beside[p.Name] {
					continue
				}
				data := usersData()[name]
				s.do(t, "FLUSHALL")
				s.set(t, e.given)
				s.do(t, "DEL", r.keys[k])
				s.do(t, append([]string{data[0], r.keys[k]}, data[1:]...)...)
				before := server.Do(t, "DUMP", r.keys[k]).Text()
				_, _ = r.run(t.Context(), s.conn)
				require.Equal(t, before, server.Do(t, "DUMP", r.keys[k]).Text(), "%s with %s as its %s", e.name, name, p.Name)
				require.Equal(t, forever, s.pttl(t, r.keys[k]), e.name)
			}
		}
	}
}

func TestReleaseLeavesWhatWasWrittenIntoTheLock(t *testing.T) {
	with := func(given state) state { given.fields["item"] = "teapot"; return given.lasting(old) }
	data := with(state{fields: map[string]string{}})
	runRows(t, []row{
		{"plain", with(holds(own, 1)), steps{release(own, 0), freed}, data, says{"0"}},
		{"fair", with(holds(own, 1)), steps{fairRelease(own, 0), freed}, data, nil},
		{"read", with(reads(own, 1)), steps{readRelease(own, 0), remains}, with(reads()), nil},
	})
}

// Java can pass any long as its thread id.
func TestEveryOwnerIsKnownAsOne(t *testing.T) {
	var rows []row
	for _, thread := range []string{"0", "-1", "-9223372036854775808", "9223372036854775807"} {
		owner := "00000000-0000-0000-0000-000000000000:" + thread
		rows = append(rows,
			row{"plain " + thread, holds(owner, 3).lasting(forever), steps{forceRelease, freed}, nobody, says{"0"}},
			row{"write " + thread, writes(writer(owner), 1, owner, 2), steps{forceWrite, freed}, nobody, says{onRW("1"), onRW("0")}},
			row{"grouped " + thread, keeps(owner, 1, both...), steps{groupedForce(both...), freed}, nobody, says{"1", "0"}})
	}
	runRows(t, rows)
}
