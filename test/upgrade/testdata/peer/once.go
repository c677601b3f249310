package main

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/periodic"
)

// This file is added where the library has periodic and flight.
func init() { extensions = append(extensions, (*peer).doOnce) }

// A job or a call of a cache runs in the background. Its work answers "began", and waits for the
// command "finish" or "interrupt". The end of the job or call gives a further answer.
var (
	events  = make(chan event)
	endings = make(chan string)
)

type event struct {
	answer string
	err    error
}

func (p *peer) doOnce(command string, args []string) (answer any, err error) {
	switch command {
	case "job": // NAME ATTEMPTS TIME…
		go func() { events <- event{"over", p.runJob(args[0], must(strconv.Atoi(args[1])), args[2:])} }()
	case "cached": // KEY, which can have spaces
		go func() {
			value, err := p.cached(strings.Join(args, " "))
			events <- event{value, err}
		}()
	case "finish", "interrupt":
		endings <- command
	default:
		return nil, errUnknown
	}
	e := <-events
	return e.answer, e.err
}

func beginAndAwaitEnding() string {
	events <- event{answer: "began"}
	return <-endings
}

// times is a schedule in ascending order.
type times []string

func (all times) Next(after time.Time) time.Time {
	for _, text := range all {
		if t := must(time.Parse(time.RFC3339Nano, text)); t.After(after) {
			return t
		}
	}
	return time.Time{}
}

// runJob returns after the first run of this process, or at the end of the schedule.
func (p *peer) runJob(name string, attempts int, schedule times) (missed error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	report := periodic.WithReport(func(r periodic.Result) {
		if !r.Ran {
			missed = r.Err
		}
		stop()
	})
	err := periodic.New(p.client, name, schedule, periodic.WithAttempts(attempts), report).Run(ctx, func(ctx context.Context) error {
		if beginAndAwaitEnding() == "interrupt" {
			stop()
			<-ctx.Done()
		}
		return ctx.Err()
	})
	if ctx.Err() == nil {
		return err
	}
	return missed
}

// cached returns the value of a key, which is the number of its builds.
func (p *peer) cached(key string) (string, error) {
	get := func(ctx context.Context) (string, bool, error) {
		value, err := p.redis.Do(ctx, p.redis.B().Get().Key("price:"+key).Build()).ToString()
		if rueidis.IsRedisNil(err) {
			return "", false, nil
		}
		return value, err == nil, err
	}
	build := func(ctx context.Context) (string, error) {
		beginAndAwaitEnding()
		builds, err := p.redis.Do(ctx, p.redis.B().Incr().Key("price:"+key).Build()).AsInt64()
		return strconv.FormatInt(builds, 10), err
	}
	return flight.NewGroup[string](p.client, "lock:price:", time.Hour).Do(ctx, key, get, build)
}
