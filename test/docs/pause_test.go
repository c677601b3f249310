package docs_test

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

// A job that gives up during the pause after a replica's death is skipped on every host.
func TestEachPrintedWaitOfAJobOutlastsTheFailoverPause(t *testing.T) {
	t.Parallel()
	const failoverPause = 2*config.DefaultTimeout + config.DefaultSlavesSyncTimeout
	texts := documents(t)
	for _, path := range []string{"cmd/redlatch/run.go", "adapters/gocron/gocron.go", "examples/cron/main.go"} {
		texts = append(texts, readDocument(t, path))
	}
	for _, form := range []string{
		`--wait (\d+)s -E 0 --hold-at-least`, `RetryFor\((\d+) \* time\.Second\)`, `patience = (\d+) \* time\.Second`,
	} {
		pattern, found := regexp.MustCompile(form), false
		for _, d := range texts {
			if d.path == "CHANGELOG.md" { // its steps can quote old lines
				continue
			}
			for _, match := range pattern.FindAllStringSubmatch(d.text, -1) {
				wait, err := time.ParseDuration(match[1] + "s")
				require.NoError(t, err)
				require.Greater(t, wait, failoverPause+config.DefaultTimeout/2, "%s: %s", d.path, match[0])
				found = true
			}
		}
		require.True(t, found, "nothing has the form %s", form)
	}
}
