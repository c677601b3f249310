package render

import (
	"fmt"
	"io"
	"time"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// Progress returns functions that draw and erase the progress line of a search. show is nil if out
// is not a terminal.
func Progress(out io.Writer) (show func(locks.Progress), clearLine func()) {
	if _, interactive := cli.Terminal(out); !interactive {
		return nil, func() {}
	}
	const often = 100 * time.Millisecond
	last := time.Now()
	return func(p locks.Progress) {
			if time.Since(last) > often {
				last = time.Now()
				fmt.Fprintf(out, "\r\x1b[Klooked at %d of %s, found %s", p.Keys, printable.Count(p.Of, "key"), printable.Count(p.Locks, "lock"))
			}
		}, func() {
			fmt.Fprint(out, "\r\x1b[K")
		}
}

// ForbiddenKeys returns the warning that a search skipped keys which the user may not read.
func ForbiddenKeys(keys int) string {
	return fmt.Sprintf("keys that this user may not read, and that were left out: %d", keys)
}
