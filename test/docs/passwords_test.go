package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

var (
	// passwordArgument finds a log-in in an address, and the usual flags and options for a password.
	passwordArgument = regexp.MustCompile(`(?i)://[^\s/]*@|password=|\$\{?\w*password|\s--(pass|password|requirepass|masterauth)[\s=]|-cli\b.*\s(-a|auth)\s`)
	// variables are the assignments at the start of a line, which ps does not show to other users.
	variables = regexp.MustCompile(`^(\$ )?\s*(export\s+)?(\w+=("[^"]*"|'[^']*'|\S*)\s*)*`)
)

func showsPassword(command string) bool {
	return passwordArgument.MatchString(variables.ReplaceAllString(command, ""))
}

// Each user of a machine can read its command lines.
func TestNoPagePutsAPasswordOnACommandLine(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]bool{
		`redlatch ls --redis "redis://:$SECRET@s1"`:     true,
		`redis-cli -h s1 -a word ping`:                  true,
		`mysql -p"$DB_PASSWORD"`:                        true,
		`export REDLATCH_REDIS="redis://:$SECRET@s1"`:   false,
		`REDLATCH_PASSWORD=word redlatch ls`:            false,
		`redlatch ls --password-file /run/secrets/word`: false,
	} {
		assert.Equal(t, want, showsPassword(command), command)
	}
	for _, d := range documents(t) {
		for _, command := range d.commands() {
			command, _, _ = strings.Cut(command, " #")
			assert.False(t, showsPassword(command), "%s: %s", d.path, command)
		}
	}
}
