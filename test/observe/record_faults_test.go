package observe_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

const outOfMemory = "OOM command not allowed when used memory > 'maxmemory'."

// eachPassingFault runs a test for a lock and for permits, with each way in which one request can
// fail at a server that works again afterwards.
func eachPassingFault(t *testing.T, test func(t *testing.T, kind fixture.MakeLock, fault redistest.Action)) {
	t.Helper()
	t.Parallel()
	for name, fault := range map[string]redistest.Action{
		"cut":        redistest.CutRequest(),
		"swallowed":  redistest.SwallowRequest(),
		"lost reply": redistest.LoseReply(),
		"loading":    redistest.AnswerError("LOADING Redis is loading the dataset in memory"),
		"read-only":  redistest.AnswerError("READONLY You can't write against a read only replica."),
		"full":       redistest.AnswerError(outOfMemory),
		"no disk":    redistest.AnswerError("MISCONF Errors writing to the AOF file: No space left on device"),
	} {
		for _, kind := range []string{"plain", "permits"} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				virtually(t, func(t *testing.T) { test(t, kindsAndPermits(t, 1)[kind], fault) })
			})
		}
	}
}

func onRecord(command string) func([]string) bool {
	return func(cmd []string) bool { return cmd[0] == command && isRecord(cmd[1]) }
}

func readsHolders(cmd []string) bool {
	return fixture.RunsScript("inspect")(cmd) || fixture.RunsScript("permits_held")(cmd)
}

// failOnce lets the next such request fail, and returns when that request has come.
func failOnce(t *testing.T, relay *redistest.Relay, fits func([]string) bool, fault redistest.Action) {
	t.Helper()
	select {
	case <-relay.Next(fits, fault).Requested():
	case <-time.After(5 * time.Minute):
		require.FailNow(t, "the request has not come")
	}
}

// repeated is a time within which a failed request has timed out, and the next round has passed.
const repeated = 2 * oneRound

func TestRecordOutlivesOneFailureOfEachOfItsSteps(t *testing.T) {
	eachPassingFault(t, func(t *testing.T, kind fixture.MakeLock, fault redistest.Action) {
		server, relay, client := relayed(t)
		seen := kind(fixture.Open(t, server.URL()), "l")
		hold, began := takeByHand(t, kind(client, "l")), time.Now()
		failOnce(t, relay, onRecord("SET"), fault)
		time.Sleep(repeated)
		requireAge(t, seen, time.Since(began))

		failOnce(t, relay, onRecord("SET"), fault) // the write that prolongs the record
		for range 12 {                             // the first write expires meanwhile
			time.Sleep(oneRound)
			requireAge(t, seen, time.Since(began))
		}

		fixture.Release(t, hold)
		failOnce(t, relay, onRecord("DEL"), fault)
		time.Sleep(repeated)
		require.Empty(t, recordsAt(t, server))

		takeByHand(t, kind(client, "l"))
		time.Sleep(recorded)
		requireAge(t, seen, recorded)
	})
}

func TestRecordWhoseWriteHasFailedIsNotLeftBehind(t *testing.T) {
	eachPassingFault(t, func(t *testing.T, kind fixture.MakeLock, fault redistest.Action) {
		server, relay, client := relayed(t)
		for _, end := range []func(){func() { time.Sleep(repeated) }, func() { require.NoError(t, client.Close()) }} {
			hold := takeByHand(t, kind(client, "l"))
			failOnce(t, relay, onRecord("SET"), fault)
			time.Sleep(4 * time.Second) // after the timeout, and before the next round
			fixture.Release(t, hold)
			end()
			require.Empty(t, recordsAt(t, server))
		}
	})
}

// A named owner has the same key for each of its holds.
func TestRecordIsWrittenAnewAfterADeletionWithAnUnknownResult(t *testing.T) {
	virtually(t, func(t *testing.T) {
		_, relay, client := relayed(t)
		lock, thread := plainLock(client, "l"), redlatch.WithThreadID(t.Context(), 7)
		hold := fixture.TakeAs(t, thread, lock)
		time.Sleep(time.Minute)
		fixture.Release(t, hold)
		failOnce(t, relay, onRecord("DEL"), redistest.LoseReply())
		fixture.TakeAs(t, thread, lock)
		began := time.Now()
		time.Sleep(recorded)
		requireAge(t, lock, time.Since(began))
	})
}

func TestInspectShowsTheRecordAgainAfterAFailedReading(t *testing.T) {
	eachPassingFault(t, func(t *testing.T, kind fixture.MakeLock, fault redistest.Action) {
		server, relay, client := relayed(t)
		takeByHand(t, kind(fixture.Open(t, server.URL()), "l"))
		lock, began := kind(client, "l"), time.Now()
		time.Sleep(recorded)
		for _, command := range []string{"GET", "PTTL"} {
			trap := relay.Next(onRecord(command), fault)
			if age := holderOf(t, lock).Age; age != 0 { // a read can be repeated on a new connection
				require.InDelta(t, time.Since(began).Seconds(), age.Seconds(), 0.5)
			}
			trap.AwaitRequest(t)
			time.Sleep(oneRound)
			requireAge(t, lock, time.Since(began))
		}
	})
}

// logOfAHang lets a function hang under the lock "l", and returns the log of a peer that waits.
func logOfAHang(t *testing.T, kind fixture.MakeLock, ofPod, ofPeer config.Servers) *fixture.LogBuffer {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	log := new(fixture.LogBuffer)
	s := &scene{
		ctx: ctx, kind: kind,
		pod:  fixture.Client(t, config.Config{Servers: ofPod}, nil),
		peer: fixture.Client(t, config.Config{Servers: ofPeer}, nil, log.Option()),
	}
	t.Cleanup(func() {
		cancel()
		s.Wait()
	})
	s.hang(s.pod)
	s.knock(3*time.Second, 2*time.Second)
	return log
}

func requireHangIsLogged(t *testing.T, log *fixture.LogBuffer, times int) {
	t.Helper()
	lines := slices.DeleteFunc(strings.Split(log.String(), "\n"), func(line string) bool { return !strings.Contains(line, stuckLine) })
	require.Len(t, lines, times, log.String())
	assert.Contains(t, lines[times-1], "hangInDriver")
}

func TestHangIsLoggedAlthoughAReadingFailsOnce(t *testing.T) {
	t.Parallel()
	for name, step := range map[string]func([]string) bool{"holders": readsHolders, "record": onRecord("GET"), "TTL": onRecord("PTTL")} {
		t.Run(name, func(t *testing.T) {
			eachPassingFault(t, func(t *testing.T, kind fixture.MakeLock, fault redistest.Action) {
				server := redistest.Start(t)
				relay := redistest.NewRelay(t, server)
				log := logOfAHang(t, kind, config.Single(server.URL()), config.Single(relay.URL()))
				failOnce(t, relay, step, fault)
				time.Sleep(40 * time.Second)
				requireHangIsLogged(t, log, 1)

				failOnce(t, relay, step, fault) // a later failure neither repeats the line nor loses the next
				time.Sleep(10 * time.Second)
				requireHangIsLogged(t, log, 1)
				time.Sleep(3 * time.Minute)
				requireHangIsLogged(t, log, 2)
			})
		})
	}
}

// eachFailover runs a test for a lock and for permits, with each way to name a group of servers.
// promote makes a replica the master, and returns that server.
func eachFailover(t *testing.T, test func(t *testing.T, kind fixture.MakeLock, where config.Servers, promote func() *redistest.Server)) {
	t.Helper()
	t.Parallel()
	for _, way := range []string{"replicated", "one address"} {
		for _, kind := range []string{"plain", "permits"} {
			t.Run(way+"/"+kind, func(t *testing.T) {
				virtually(t, func(t *testing.T) {
					group := redistest.StartReplicated(t, 2)
					front, next := redistest.NewRelay(t, group.Master()), group.Replicas()[0]
					where := config.Replicated(group.Addresses()...)
					if way == "one address" {
						where = config.Primary(front.URL())
					}
					test(t, kindsAndPermits(t, 1)[kind], where, func() *redistest.Server {
						group.Promote(t, next)
						front.LeadTo(next.Addr())
						front.Cut()
						return next.Server
					})
				})
			})
		}
	}
}

func TestRecordsAreWrittenAndDeletedAtAPromotedReplica(t *testing.T) {
	eachFailover(t, func(t *testing.T, kind fixture.MakeLock, where config.Servers, promote func() *redistest.Server) {
		client := fixture.Client(t, config.Config{Servers: where}, nil)
		old, ended, lost := kind(client, "old"), kind(client, "ended"), kind(client, "lost")
		takeByHand(t, lost)
		began := time.Now()
		holds := []*redlatch.Hold{takeByHand(t, old)}
		early := takeByHand(t, ended)
		time.Sleep(recorded)
		fixture.Release(t, early) // its record is still there at the failover
		master := promote()
		for _, key := range recordsAt(t, master) {
			if strings.Contains(key, "lost") {
				master.Do(t, "DEL", key)
			}
		}
		time.Sleep(20 * time.Second)
		requireAge(t, lost, time.Since(began))
		require.Len(t, recordsAt(t, master), 2)

		young := kind(client, "young")
		holds = append(holds, takeByHand(t, young))
		time.Sleep(2 * time.Minute) // longer than a record from before the failover lasts
		requireAge(t, old, time.Since(began))
		requireAge(t, young, 2*time.Minute)
		fixture.Release(t, holds[0])
		time.Sleep(oneRound)
		require.Len(t, recordsAt(t, master), 2)
		fixture.Release(t, holds[1])
		require.NoError(t, client.Close())
		require.Len(t, recordsAt(t, master), 1)
	})
}

func TestHangIsLoggedAtAPromotedReplica(t *testing.T) {
	t.Parallel()
	for name, linesBefore := range map[string]int{"before the first reading": 0, "after the first line": 1} {
		t.Run(name, func(t *testing.T) {
			eachFailover(t, func(t *testing.T, kind fixture.MakeLock, where config.Servers, promote func() *redistest.Server) {
				log := logOfAHang(t, kind, where, where)
				time.Sleep(time.Duration(15+30*linesBefore) * time.Second)
				require.Equal(t, linesBefore, log.Count(stuckLine))
				promote()
				time.Sleep(time.Duration(45+90*linesBefore) * time.Second)
				requireHangIsLogged(t, log, linesBefore+1)
			})
		})
	}
}
