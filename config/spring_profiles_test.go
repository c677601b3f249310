package config_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

func TestEachSpringProfileIsJudgedByItself(t *testing.T) {
	const include = "spring.profiles.include: common"
	for name, c := range map[string]struct {
		setting  string
		profiles []string
		warns    []string
	}{
		"all are found":           {include, []string{"prod"}, nil},
		"all are included":        {include + ",prod", nil, nil},
		"a group without a file":  {"spring.profiles.group.live: common,prod", []string{"live"}, nil},
		"none is named":           {include, nil, []string{"the settings for prod do not count"}},
		"an unused default":       {include + "\nspring.profiles.default: prod", nil, []string{"the settings for prod do not count"}},
		"beside an include":       {include, []string{"prdo"}, []string{`"prdo"`}},
		"beside an active one":    {"", []string{"common", "prdo", "eu"}, []string{`"prdo"`, `"eu"`}},
		"an include has no file":  {include + ",redis", []string{"prod"}, []string{`"redis"`}},
		"a member has no file":    {"spring.profiles.group.prod: common,redis", []string{"prod"}, []string{`"redis"`}},
		"default by name":         {"spring.profiles.active: default,common", nil, nil},
		"default alone":           {"", []string{"default"}, nil},
		"beside default":          {"", []string{"default", "prdo"}, []string{`"prdo"`}},
		"its own member":          {"spring.profiles.group.prod: prod,common", []string{"prod"}, nil},
		"its own member, no file": {"spring.profiles.group.test: test,common", []string{"test"}, []string{`"test"`}},
		"a cycle without files":   {"spring.profiles.group.a: b\nspring.profiles.group.b: a", []string{"a"}, []string{`"a"`, `"b"`}},
	} {
		t.Run(name, func(t *testing.T) {
			folder := t.TempDir()
			for file, text := range map[string]string{
				"application.yml":        "spring.data.redis.host: base.test\n" + c.setting,
				"application-common.yml": "server.port: 8081",
				"application-prod.yml":   "spring.data.redis.host: prod.test",
			} {
				require.NoError(t, os.WriteFile(filepath.Join(folder, file), []byte(text), 0o600))
			}
			options := config.FileOptions{Strict: true, SpringBoot: "3.5", Profiles: c.profiles}
			_, warnings, err := config.LoadFile(filepath.Join(folder, "application.yml"), options)
			require.NoError(t, err)
			require.Len(t, warnings, len(c.warns))
			for _, words := range c.warns {
				require.Contains(t, lines(warnings), words)
			}
		})
	}
}
