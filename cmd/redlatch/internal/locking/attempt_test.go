package locking

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
)

func TestOutageIsWaitedOutOnlyWithinBothLimits(t *testing.T) {
	const downFor = time.Minute
	for name, c := range map[string]struct {
		opts    Options
		took    time.Duration
		failure string
	}{
		"no --outage":    {Options{Wait: noWaitLimit}, 0, redlatch.ErrUnavailable.Error()},
		"short --outage": {Options{Wait: noWaitLimit, Outage: time.Second}, time.Second, "--outage elapsed"},
		"short --wait":   {Options{Wait: time.Second, Outage: time.Hour}, time.Second, "--wait elapsed"},
		"long enough":    {Options{Wait: noWaitLimit, Outage: time.Hour}, downFor, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := NewAcquirer(cli.Stdio{}, c.opts)
				a.began = time.Now()
				_, err := a.throughOutages(t.Context(), func(context.Context, time.Duration) (*redlatch.Hold, error) {
					if time.Since(a.began) < downFor {
						return nil, redlatch.ErrUnavailable
					}
					return new(redlatch.Hold), nil
				})
				require.Equal(t, c.took, time.Since(a.began))
				if c.failure == "" {
					require.NoError(t, err)
				} else {
					require.ErrorContains(t, err, c.failure)
				}
			})
		})
	}
}
