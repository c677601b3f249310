// Package docs_test checks the manual against the code: links, footnotes, settings, commands and
// snippets.
package docs_test

import (
	"testing"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

func TestMain(m *testing.M) { fixture.Main(m) }
