package config_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

func TestLoadSheddingCanBeGivenAsText(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]config.LoadShedding{"auto": config.ShedAuto, "when-slow": config.ShedWhenSlow, "never": config.ShedNever} {
		cfg := config.Config{Servers: config.Single(local), LoadShedding: -1}
		require.NoError(t, cfg.LoadShedding.UnmarshalText([]byte(strings.ToUpper(text))))
		cfg, err := cfg.WithDefaults()
		require.NoError(t, err)
		require.Equal(t, want, cfg.LoadShedding)
		require.Contains(t, cfg.String(), "loadShedding="+text)
		written, err := want.MarshalText()
		require.NoError(t, err)
		require.Equal(t, text, string(written))
	}
}

func TestUnknownLoadSheddingIsRefusedWithTheValidOnes(t *testing.T) {
	t.Parallel()
	for _, unknown := range []config.LoadShedding{-1, 3} {
		_, err := config.Config{Servers: config.Single(local), LoadShedding: unknown}.WithDefaults()
		require.ErrorContains(t, err, "ShedAuto, ShedWhenSlow or ShedNever")
		_, err = unknown.MarshalText()
		require.Error(t, err)
	}
	kept := config.ShedNever
	require.ErrorContains(t, kept.UnmarshalText([]byte("off")), "auto, when-slow or never")
	require.Equal(t, config.ShedNever, kept)
}
