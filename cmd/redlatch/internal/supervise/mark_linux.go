package supervise

import (
	"bytes"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// passToChildren gives the mark to each process that this program starts, until stop is called.
func (m mark) passToChildren() (stop func()) {
	var before unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_LOCKS, &before) != nil {
		return func() {}
	}
	marked := before
	marked.Cur, _ = strconv.ParseUint(string(m), 10, 64)
	_ = unix.Setrlimit(unix.RLIMIT_LOCKS, &marked) // under a lower hard limit, only the variable has the mark
	return func() { _ = unix.Setrlimit(unix.RLIMIT_LOCKS, &before) }
}

// isInheritedBy reports whether a process has inherited the mark.
func (m mark) isInheritedBy(pid int) bool {
	folder := "/proc/" + strconv.Itoa(pid)
	limits, _ := os.ReadFile(folder + "/limits") // empty if the process has just ended
	_, rest, _ := strings.Cut(string(limits), "Max file locks")
	if strings.HasPrefix(strings.TrimLeft(rest, " "), string(m)+" ") {
		return true
	}
	variables, _ := os.ReadFile(folder + "/environ") // also empty for a process of another user
	return bytes.Contains(variables, []byte(m.variable()+"\x00"))
}
