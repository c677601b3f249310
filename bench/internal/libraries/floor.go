package libraries

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/lua"
)

// lease is that of every lock here. It is the default of Redlatch and of Redisson.
const lease = config.DefaultLockWatchdogTimeout

// scripts are the two requests of Redlatch for one section, as it sends them.
func scripts(name string) (acquire lua.Call[lua.Grant], release lua.Call[lua.Release]) {
	const owner, request = "8743c9c0-0795-4907-87fd-6c719a6b4586:47", "8743c9c00795490700000000000003e9"
	latch := config.Prefixed(config.UnlockLatchPrefix, name) + ":" + request
	channel := config.Prefixed(config.ChannelPrefix, name)
	remaining := lua.Remaining{Owner: owner, Lease: lease, Publish: "PUBLISH", Strict: true}
	return lua.Acquire(nil, name, latch, owner, lease, true), lua.ReleaseTo(nil, name, channel, latch, remaining)
}

// rueidisFloor sends the scripts with the Redis client that Redlatch uses.
var rueidisFloor = &Library{
	Name:  "floor",
	About: "the two scripts of Redlatch, sent with rueidis",
	Floor: true,
	Pairs: inProcess(func(_ context.Context, s Servers) (client, error) {
		raw, err := rueidis.NewClient(rueidis.ClientOption{
			InitAddress: []string{s.Master}, ForceSingleClient: true, DisableCache: true, PipelineMultiplex: -1,
		})
		if err != nil {
			return client{}, err
		}
		section := func(name string, _ bool) section {
			acquire, release := scripts(name)
			return func(context.Context) error {
				// A context that can end would cost more.
				ctx := context.Background()
				if err := raw.Do(ctx, evalsha(raw, acquire)).Error(); !rueidis.IsRedisNil(err) {
					return fmt.Errorf("acquire: %w", err)
				}
				return raw.Do(ctx, evalsha(raw, release)).Error()
			}
		}
		return client{section, func() error { raw.Close(); return nil }}, loadScripts(raw)
	}),
	Replicates: true, // it has no WAIT, to show what that costs the others
	HandOff:    openMessages,
}

// evalsha does not use lua.Call.BySHA1: the floor shall not move with the code of Redlatch.
func evalsha[T any](c rueidis.Client, call lua.Call[T]) rueidis.Completed {
	return c.B().Evalsha().Sha1(call.Script.SHA1).Numkeys(int64(len(call.Keys))).Key(call.Keys...).Arg(call.Args...).Build()
}

func loadScripts(c rueidis.Client) error {
	for _, s := range lua.Catalog() {
		if err := c.Do(context.Background(), c.B().ScriptLoad().Script(s.Source).Build()).Error(); err != nil {
			return fmt.Errorf("load script %s: %w", s.Name, err)
		}
	}
	return nil
}

// connectionFloor has a connection for each caller, which writes the request and reads the reply by
// itself. No other goroutine takes part. The rueidis floor has loaded the scripts before.
var connectionFloor = &Library{
	Name:  "connection",
	About: "the same scripts, written and read by each caller on a TCP connection of its own",
	Floor: true,
	Pairs: inProcess(func(_ context.Context, s Servers) (client, error) {
		c := connections{address: s.Master, of: make(map[string]*connection)}
		return client{c.section, c.close}, nil
	}),
}

// connections are those of the callers, by the names of their locks.
type connections struct {
	address string
	of      map[string]*connection
}

type connection struct {
	net.Conn
	replies *bufio.Reader
}

func (c connections) section(name string, _ bool) section {
	conn := c.of[name]
	if conn == nil {
		dialer := net.Dialer{Timeout: 5 * time.Second}
		dialled, err := dialer.DialContext(context.Background(), "tcp", c.address)
		if err != nil {
			return func(context.Context) error { return err }
		}
		conn = &connection{dialled, bufio.NewReader(dialled)}
		c.of[name] = conn
	}
	acquire, release := scripts(name)
	lock, unlock := encode(acquire), encode(release)
	return func(context.Context) error {
		if err := conn.exchange(lock, "$-1"); err != nil {
			return fmt.Errorf("acquire: %w", err)
		}
		return conn.exchange(unlock, ":[1-9]*")
	}
}

func (c connections) close() error {
	var errs []error
	for _, conn := range c.of {
		errs = append(errs, conn.Close())
	}
	return errors.Join(errs...)
}

// encode writes an EVALSHA in the protocol of Redis.
func encode[T any](call lua.Call[T]) []byte {
	words := append([]string{"EVALSHA", call.Script.SHA1, strconv.Itoa(len(call.Keys))}, call.Keys...)
	words = append(words, call.Args...)
	var text strings.Builder
	fmt.Fprintf(&text, "*%d\r\n", len(words))
	for _, word := range words {
		fmt.Fprintf(&text, "$%d\r\n%s\r\n", len(word), word)
	}
	return []byte(text.String())
}

// exchange sends a request and expects a reply of one line that matches a pattern.
func (c *connection) exchange(request []byte, want string) error {
	if _, err := c.Write(request); err != nil {
		return err
	}
	line, err := c.replies.ReadSlice('\n')
	if err != nil {
		return err
	}
	got := strings.TrimRight(string(line), "\r\n")
	if fits, err := path.Match(want, got); err != nil || !fits {
		return errors.Join(err, fmt.Errorf("the server replied %q, not %q", got, want))
	}
	return nil
}
