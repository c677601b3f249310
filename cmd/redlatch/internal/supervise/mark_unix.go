//go:build unix

package supervise

import (
	"math/rand/v2"
	"strconv"
)

// A mark is a number that all processes of a job inherit. On Linux, the mark shows their ancestry
// after the run has died, when the kernel has killed the command and given its children to a
// foreign parent. A list of descendants would miss those that were born since the last look.
//
// The job inherits the mark twice. A variable is lost with the environment, which a process title
// overwrites. So the mark is also the soft limit of file locks, which Linux has not enforced since
// 2.4.25. That limit is lost in a nested run, and where su or sudo sets the limits anew.
type mark string

// newMark returns a mark that fits the limits of a 32-bit system.
func newMark() mark { return mark(strconv.Itoa(1<<30 + rand.IntN(1<<30))) }

// variable returns the environment variable that carries the mark. The mark is in the variable's
// name, because runs can nest.
func (m mark) variable() string { return "REDLATCH_RUN_" + string(m) + "=1" }
