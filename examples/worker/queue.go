package main

import (
	"context"
	"time"

	"github.com/redis/rueidis"
)

// job is a message of the queue. The worker needs the name of the lock beside its ticket.
type job struct{ Order, Ticket, Batch string }

// queue stands for your message broker. It is a list in Redis, so it loses the job of a worker that
// crashes. The lock of that job ends with its lease.
//
// Its requests do not end with their context: a job could be lost on the way.
type queue struct{ redis rueidis.Client }

const queueKey = "shipping:jobs"

func openQueue(url string) (queue, error) {
	options, err := rueidis.ParseURL(url)
	if err != nil {
		return queue{}, err
	}
	options.DisableCache = true
	redis, err := rueidis.NewClient(options)
	return queue{redis}, err
}

func (q queue) add(ctx context.Context, j job) error {
	return q.redis.Do(context.WithoutCancel(ctx), q.redis.B().Rpush().Key(queueKey).Element(rueidis.JSON(j)).Build()).Error()
}

// putBack tries for a minute, because an outage of Redis is a usual reason to put a job back, and
// only this process has the job. A job that is queued twice does no harm: its ticket works once.
func (q queue) putBack(ctx context.Context, j job) error {
	giveUp := time.Now().Add(time.Minute)
	for {
		err := q.redis.Do(context.WithoutCancel(ctx), q.redis.B().Lpush().Key(queueKey).Element(rueidis.JSON(j)).Build()).Error()
		if err == nil || time.Now().After(giveUp) {
			return err
		}
		time.Sleep(time.Second)
	}
}

// take waits for a job for a moment.
func (q queue) take(ctx context.Context) (j job, found bool, err error) {
	const seconds = 0.25
	reply, err := q.redis.Do(context.WithoutCancel(ctx), q.redis.B().Blpop().Key(queueKey).Timeout(seconds).Build()).ToArray()
	if rueidis.IsRedisNil(err) {
		return j, false, nil
	}
	if err == nil {
		err = reply[1].DecodeJSON(&j)
	}
	return j, err == nil, err
}
