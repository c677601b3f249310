package docs_test

// Below the imports, this file is the code of docs/tasks.md. tasks_test.go compares and runs it.

import (
	"context"
	"database/sql"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/periodic"
	"github.com/redlatch/redlatch/rlock"
)

func runOrSkip(ctx context.Context, client *redlatch.Client, name string, job func(context.Context) error) error {
	err := redlatch.Run(ctx, rlock.New(client, "lock:job:"+name), job, redlatch.WithWait(0))
	if errors.Is(err, redlatch.ErrNotStarted) && errors.Is(err, redlatch.ErrNotAcquired) {
		return nil // another pod is running the job
	}
	return err
}

func reportHourly(ctx context.Context, client *redlatch.Client, report func(context.Context) error) error {
	job := periodic.New(client, "lock:job:report", periodic.Every(time.Hour))
	return job.Run(ctx, func(ctx context.Context) error { // until ctx ends or the client drains
		ctx, cancel := context.WithTimeout(ctx, 30*time.Minute) // a run that hangs blocks all later runs
		defer cancel()
		return report(ctx)
	})
}

type Cache interface { // shared by all pods
	Get(ctx context.Context, key string) (value string, found bool, err error)
	Set(ctx context.Context, key, value string) error
	Delete(ctx context.Context, key string) error
}

func newPrices(client *redlatch.Client) *flight.Group[string] { // once in each pod
	return flight.NewGroup[string](client, "lock:price:", 10*time.Second, // limits a build
		flight.WithWait(time.Minute)) // outlasts the lease of a crashed pod
}

func price(ctx context.Context, prices *flight.Group[string], cache Cache, sku string,
	load func(context.Context) (string, error),
) (string, error) {
	get := func(ctx context.Context) (string, bool, error) { return cache.Get(ctx, sku) }
	value, err := prices.Do(ctx, sku, get, func(ctx context.Context) (string, error) {
		value, err := load(ctx)
		if errors.Is(err, sql.ErrNoRows) {
			value = "" // stores "not found", or all pods query in turn; real values are never empty
		} else if err != nil {
			return "", err
		}
		return value, cache.Set(ctx, sku, value)
	})
	if err == nil && value == "" {
		return "", sql.ErrNoRows
	}
	return value, err
}

func changePrice(ctx context.Context, prices *flight.Group[string], cache Cache, sku string,
	update func(context.Context) error,
) error {
	return prices.Change(ctx, sku, cache.Delete, update)
}

type Store interface { // your database
	Get(ctx context.Context, key string) (value string, found bool, err error)
	Set(ctx context.Context, key, value string) error
}

func payOnce(ctx context.Context, client *redlatch.Client, results Store, customer, key string,
	pay func(context.Context) (string, error),
) (status int, result string, err error) {
	if customer == "" || key == "" {
		return http.StatusBadRequest, "", errors.New("the customer or the idempotency key is missing")
	}
	if strings.Contains(customer, ":") { // "eu:7" with the key "k" would get the result of "eu" with "7:k"
		return http.StatusInternalServerError, "", errors.New("the customer's id has a colon")
	}
	payment := customer + ":" + key
	result, found, err := results.Get(ctx, payment)
	if found && err == nil {
		return http.StatusOK, result, nil
	}
	ctx = context.WithoutCancel(ctx) // finish even if the caller leaves; give pay its own timeout
	err = redlatch.Run(ctx, rlock.New(client, "lock:payment:"+payment), func(ctx context.Context) (err error) {
		lookup, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		result, found, err = results.Get(lookup, payment)
		if found || err != nil {
			return err // if found, an earlier request has already paid
		}
		result, err = pay(ctx)
		if err != nil {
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
	case errors.Is(err, redlatch.ErrBadName):
		return http.StatusBadRequest // the key is too long, or has braces that a cluster refuses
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
	cfg.MaxHold = 0                     // a limit would cancel a long step and restart it
	cfg.RestartDelay = 30 * time.Second // one lease, so that a holder whose lock Redis lost stops first
	client, err := redlatch.Open(ctx, cfg)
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
				return err // the lock may be lost, so start no more steps
			}
			if err := steps[next](ctx); err != nil {
				return err
			}
		}
		return nil
	})
}
