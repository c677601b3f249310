package supervise

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJobHasTheOrphansOfItsSessionsAndNoDaemons(t *testing.T) {
	self := os.Getpid()
	tool := proc{pid: self, session: self, name: "redlatch"}
	su := proc{pid: self + 1, parent: self, session: self}
	shell := proc{pid: self + 2, parent: su.pid, session: self + 2, ended: true}
	work := proc{pid: self + 3, parent: self, session: shell.session}
	daemon := proc{pid: self + 4, parent: self, session: self + 4}
	worker := proc{pid: self + 5, parent: daemon.pid, session: daemon.session}
	c := &child{cmd: &exec.Cmd{Process: &os.Process{Pid: su.pid}}, adopts: true}

	require.ElementsMatch(t, []proc{su, work}, c.members([]proc{tool, su, shell, work, daemon, worker}))
	require.Equal(t, []proc{work}, c.members([]proc{tool, work, daemon, worker}), "the session is remembered")
	unrelated := proc{pid: shell.pid, session: shell.session}
	require.Empty(t, c.members([]proc{tool, unrelated}), "the session's id was reused")
}
