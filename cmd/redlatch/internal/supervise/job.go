package supervise

import (
	"fmt"
	"os"
	"slices"
)

// proc is a snapshot of one process.
type proc struct {
	pid, parent, group, session int
	name                        string
	ended                       bool // the process is a zombie
}

func (p proc) String() string { return fmt.Sprintf("%s (%d)", p.name, p.pid) }

// ownChildren returns the ids of this program's child processes. Children can exist even before the
// command starts, because this program can inherit them from a shell. An example is the logger in
// "2> >(logger)".
func ownChildren() (pids []int) {
	for _, p := range processes() {
		if p.parent == os.Getpid() {
			pids = append(pids, p.pid)
		}
	}
	return pids
}

// members returns the running processes of the job: the command, the command's own process group,
// and all their descendants. It omits processes in another session, because they are daemons that
// should keep running.
func (c *child) members(all []proc) (job []proc) {
	self := slices.IndexFunc(all, func(p proc) bool { return p.pid == os.Getpid() })
	if self < 0 {
		return nil
	}
	var next []proc
	below := make(map[int][]proc)
	for _, p := range all {
		switch {
		case p.session != all[self].session:
		case !c.shared && p.group == c.cmd.Process.Pid,
			p.parent == os.Getpid() && (p.pid == c.cmd.Process.Pid || c.adopts && !slices.Contains(c.strangers, p.pid)):
			next = append(next, p)
		default:
			below[p.parent] = append(below[p.parent], p)
		}
	}
	for i := 0; i < len(next); i++ {
		next = append(next, below[next[i].pid]...)
		delete(below, next[i].pid)
	}
	return slices.DeleteFunc(next, func(p proc) bool { return p.ended })
}

// left returns the names of the job's processes that are still running.
func (c *child) left() (names []string) {
	all := processes()
	if len(all) == 0 {
		return c.groupLeft()
	}
	job := c.members(all)
	if len(job) == 0 { // look again: a process may have forked and exited while /proc was read
		job = c.members(processes())
	}
	for _, p := range job {
		names = append(names, p.String())
	}
	return names
}
