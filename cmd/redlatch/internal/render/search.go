package render

import (
	"fmt"
	"io"
	"time"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// Progress shows in a terminal how far a search is. clearLine removes that.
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

// ForbiddenKeys says that there can be more locks than those that are shown.
func ForbiddenKeys(keys int) string {
	return fmt.Sprintf("keys that this user may not read, and that were left out: %d", keys)
}
