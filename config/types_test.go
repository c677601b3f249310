package config_test

import (
	"encoding/json"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/redlatch/redlatch/config"
)

func TestShardedSubscriptionModeReadsRedissonsWords(t *testing.T) {
	for text, want := range map[string]config.ShardedSubscriptionMode{
		`"AUTO"`: config.ShardedSubscriptionAuto, `"ON"`: config.ShardedSubscriptionOn, `"OFF"`: config.ShardedSubscriptionOff,
	} {
		written, err := json.Marshal(want)
		require.NoError(t, err)
		require.JSONEq(t, text, string(written))
		var got config.ShardedSubscriptionMode
		require.NoError(t, json.Unmarshal(written, &got))
		require.Equal(t, want, got)
	}
	got := config.ShardedSubscriptionAuto
	require.NoError(t, got.UnmarshalText([]byte("Off")))
	for _, text := range []string{"", "YES", "true", " ON"} {
		require.ErrorContains(t, got.UnmarshalText([]byte(text)), "must be AUTO, ON or OFF")
		require.Equal(t, config.ShardedSubscriptionOff, got, "a refused text changes nothing")
	}
	_, err := config.ShardedSubscriptionMode(3).MarshalText()
	require.ErrorContains(t, err, "ShardedSubscriptionMode(3)")
}

func TestSyncedSlavesSaysWhatItDemands(t *testing.T) {
	for mode, want := range map[config.SyncedSlaves]struct {
		text  string
		count int
	}{
		config.SyncedSlavesAny:         {"any", 0},
		config.SyncedSlavesOff:         {"off", 0},
		config.SyncedSlavesAtLeast(3):  {"at least 3", 3},
		config.SyncedSlavesAtLeast(-1): {"at least n, where n is less than 1", 0},
	} {
		require.Equal(t, want.text, mode.String())
		require.Equal(t, want.count, mode.Count())
	}
}

func TestDelayDoublesFromMinToMaxWithinHalfAndWhole(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		least := rapid.Int64Range(1, int64(time.Hour)).Draw(t, "min")
		most := rapid.Int64Range(least, math.MaxInt64).Draw(t, "max")
		retry := rapid.IntRange(-2, 100).Draw(t, "retry")
		whole := float64(least) * math.Pow(2, float64(max(retry, 0)))
		bound := most
		if whole < float64(most) {
			bound = int64(whole)
		}
		got := config.Delay{Min: time.Duration(least), Max: time.Duration(most)}.Next(retry)
		require.GreaterOrEqual(t, got, time.Duration(bound/2))
		require.LessOrEqual(t, got, time.Duration(bound))
	})
	require.Zero(t, config.Delay{}.Next(3))
}
