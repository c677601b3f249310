package docs_test

// Below the imports, this file is the code of docs/tasks.md. tasks_test.go compares and runs it.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/rlock"
)

func runOrSkip(ctx context.Context, client *redlatch.Client, name string, job func(context.Context) error) error {
	err := redlatch.Run(ctx, rlock.New(client, "lock:job:"+name), job, redlatch.WithWait(0))
	if errors.Is(err, redlatch.ErrNotStarted) && errors.Is(err, redlatch.ErrNotAcquired) {
		return nil // another pod is running the job
	}
	return err
}

func oncePerInterval(ctx context.Context, client *redlatch.Client, name string, due time.Time,
	interval time.Duration, job func(context.Context) error,
) error {
	start := due.UTC().Truncate(interval).Format(time.RFC3339Nano)
	lock := rlock.New(client, "lock:job:"+name+":"+start)
	giveUp := time.Now().Add(min(interval/2, time.Minute))
	for {
		err := redlatch.Run(ctx, lock, job, redlatch.WithWait(0), redlatch.WithMinHold(2*interval))
		redisFails := errors.Is(err, redlatch.ErrUnavailable) || errors.Is(err, redlatch.ErrNotReplicated)
		switch {
		case !errors.Is(err, redlatch.ErrNotStarted):
			return err // this pod has run the job
		case errors.Is(err, redlatch.ErrNotAcquired):
			return nil // another pod is running the job, or has run it
		case !redisFails || time.Now().After(giveUp):
			return err
		}
		time.Sleep(time.Second)
	}
}

type Store interface { // your cache or database
	Get(ctx context.Context, key string) (value string, found bool, err error)
	Set(ctx context.Context, key, value string) error
}

func cached(ctx context.Context, client *redlatch.Client, rebuilds *singleflight.Group,
	cache Store, key string, build func(context.Context) (string, error),
) (string, error) {
	if value, found, err := cache.Get(ctx, key); found || err != nil {
		return value, err
	}
	done := rebuilds.DoChan(key, func() (any, error) {
		// The rebuild goes on if this caller leaves, because other callers wait for it.
		return rebuildEntry(context.WithoutCancel(ctx), client, cache, key, build)
	})
	select {
	case result := <-done:
		return result.Val.(string), result.Err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

func rebuildEntry(ctx context.Context, client *redlatch.Client,
	cache Store, key string, build func(context.Context) (string, error),
) (value string, err error) {
	defer func() {
		if reason := recover(); reason != nil { // in DoChan, a panic would crash the pod
			err = fmt.Errorf("rebuilding %q: panic: %v", key, reason)
		}
	}()
	lock := rlock.New(client, "lock:rebuild:"+url.QueryEscape(key)) // a cluster refuses some braces
	err = redlatch.Run(ctx, lock, func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, time.Minute) // starts after the wait
		defer cancel()
		var found bool
		if value, found, err = cache.Get(ctx, key); found || err != nil {
			return err // if found, another pod has rebuilt the entry
		}
		if value, err = build(ctx); err != nil {
			return err
		}
		return cache.Set(ctx, key, value)
	}, redlatch.WithWait(time.Minute))
	return value, err
}

func payOnce(ctx context.Context, client *redlatch.Client, results Store, customer, key string,
	pay func(context.Context) (string, error),
) (status int, result string, err error) {
	if customer == "" || key == "" {
		return http.StatusBadRequest, "", errors.New("the customer or the idempotency key is missing")
	}
	payment := url.QueryEscape(customer) + ":" + url.QueryEscape(key)
	result, found, err := results.Get(ctx, payment)
	if found && err == nil {
		return http.StatusOK, result, nil
	}
	ctx = context.WithoutCancel(ctx) // finish even if the caller leaves; give pay its own timeout
	err = redlatch.Run(ctx, rlock.New(client, "lock:payment:"+payment), func(ctx context.Context) (err error) {
		lookup, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		if result, found, err = results.Get(lookup, payment); found || err != nil {
			return err // if found, an earlier request has paid meanwhile
		}
		if result, err = pay(ctx); err != nil {
			return err
		}
		return results.Set(context.WithoutCancel(ctx), payment, result) // even if the lock is lost
	}, redlatch.WithWait(0))
	if err != nil {
		return failureStatus(err), "", err
	}
	return http.StatusOK, result, nil
}

func failureStatus(err error) int {
	switch {
	case !errors.Is(err, redlatch.ErrNotStarted):
		return http.StatusInternalServerError // the payment may have been made
	case errors.Is(err, redlatch.ErrNotAcquired):
		return http.StatusConflict // the first request is still running
	default:
		return http.StatusServiceUnavailable // this request has not paid, and can be repeated
	}
}

func consume(ctx context.Context, client *redlatch.Client, customer string,
	handle func(context.Context) error, ack func() error,
) error {
	lock := rlock.New(client, "lock:customer:"+customer)
	if err := redlatch.Run(ctx, lock, handle, redlatch.WithWait(10*time.Second)); err != nil {
		return err // not acknowledged, so have the broker deliver the message again
	}
	return ack()
}

func migrate(ctx context.Context, cfg config.Config, version func(context.Context) (int, error),
	steps []func(context.Context) error,
) error {
	cfg.LazyOpen = true                 // a pod can start while Redis is down
	cfg.MaxHold = 0                     // a limit would end a long step, and start it again
	cfg.RestartDelay = 30 * time.Second // one lease, so that a holder whose lock Redis lost stops first
	client, err := redlatch.Open(ctx, cfg, redlatch.WithLogger(slog.Default()))
	if err != nil {
		return err
	}
	defer client.Close()
	return leader.Run(ctx, rlock.New(client, "lock:schema:migrate"), func(ctx context.Context) error {
		done, err := version(ctx) // read it under the lock
		if err != nil {
			return err
		}
		for next := done; next < len(steps); next++ {
			if err := ctx.Err(); err != nil {
				return err // the lock may be lost, so begin no further step
			}
			if err := steps[next](ctx); err != nil {
				return err
			}
		}
		return nil
	})
}
