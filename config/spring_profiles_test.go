package config_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/springtest"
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
		"none is named":           {include, nil, []string{"the settings for prod do not apply"}},
		"an unused default":       {include + "\nspring.profiles.default: prod", nil, []string{"the settings for prod do not apply"}},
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
				"application-prod.yml":   "spring.data.redis.password: other",
			} {
				require.NoError(t, os.WriteFile(filepath.Join(folder, file), []byte(text), 0o600))
			}
			options := config.FileOptions{SpringBoot: "3.5", Profiles: c.profiles}
			_, warnings, err := config.LoadFile(filepath.Join(folder, "application.yml"), options)
			require.NoError(t, err)
			require.Len(t, warnings, len(c.warns))
			for _, words := range c.warns {
				require.Contains(t, lines(warnings), words)
			}
		})
	}
}

var adviceByProfile = map[string]string{
	"":    `, or with "default" if it has none`,
	"prd": `; if "prd" is correct and has no settings, create the empty file "application-prd.yml"`,
}

func TestMissingOrMistypedProfileIsRefusedIfAnotherProfileMeansOtherLocks(t *testing.T) {
	const (
		base, ofProd = "single a.test:6379", "single a.test:6379 database=3"
		refused      = `the profile "prod" is not active, and may specify different servers or a different database; ` +
			`set FileOptions.Profiles with the Java service's profiles`
		spring    = "spring.data.redis.host: a.test\n"
		micronaut = "redisson.single-server-config.address: redis://a.test:6379\n"
	)
	with := func(main, prod string) files {
		return files{"application.yml": main, "application-prod.yml": prod, "application-web.yml": "server.port: 80"}
	}
	inFiles := with(spring, "spring.data.redis.database: 3")
	inDocuments := application(spring + "---\nspring.config.activate.on-profile: prod\nspring.data.redis.database: 3")
	including := func(profile string) files {
		return with(spring+"spring.profiles.include: "+profile, "spring.data.redis.database: 3")
	}
	ofMicronaut := with(micronaut, "redisson.single-server-config.database: 3")
	ofQuarkus := func(profile string) files {
		return application("quarkus." + micronaut + "'%" + profile + "':\n  quarkus.redisson.single-server-config.database: 3")
	}
	for name, c := range map[string]struct {
		files         files
		profile, want string
	}{
		"none":                            {inFiles, "", refused},
		"mistyped":                        {inFiles, "prd", refused},
		"the right one":                   {inFiles, "prod", ofProd},
		"one without Redis":               {inFiles, "web", base},
		"default":                         {inFiles, "default", base},
		"documents":                       {inDocuments, "", refused},
		"only an include":                 {including("web"), "", refused},
		"mistyped beside an include":      {including("web"), "prd", refused},
		"default beside an include":       {including("web"), "default", base},
		"an include chooses":              {including("prod"), "", ofProd},
		"the profile lacks a variable":    {with(spring, "spring.data.redis.host: ${HOST}"), "", refused},
		"the profile has its own keys":    {with(spring, "app.redis.host: b.test"), "", refused},
		"the profile changes the log-in":  {with(spring, "spring.data.redis.password: other"), "", base},
		"the profile repeats the servers": {with(spring, spring), "prd", base},
		"Micronaut, none":                 {ofMicronaut, "", refused},
		"Micronaut, mistyped":             {ofMicronaut, "prd", refused},
		"Micronaut, default":              {ofMicronaut, "default", base},
		"Quarkus, none":                   {ofQuarkus("prod"), "", ofProd},
		"Quarkus, mistyped":               {ofQuarkus("prod"), "prd", refused},
		"Quarkus, only for development":   {ofQuarkus("dev"), "", base},
	} {
		t.Run(name, func(t *testing.T) {
			s := springtest.Service{Load: "application.yml", Files: c.files}
			if c.profile != "" {
				s.Profiles = []string{c.profile}
			}
			got, _, err := s.InGo(s.Write(t))
			if c.want == refused {
				require.ErrorContains(t, err, refused+adviceByProfile[c.profile])
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want, got.String())
		})
	}
}
