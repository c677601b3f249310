// Package supervise runs a command under a lock, and ends the command before the lock ends.
//
// # When the lock ends early
//
// A hold is valid until a certain time (redlatch.Hold.ValidUntil), which is before the key in Redis
// can expire. Each renewal moves that time. The command must have ended by then. If no renewal
// comes, the command gets SIGTERM one grace period before that time. SIGKILL follows shortly before
// the validity ends, because a process needs time to exit. This margin is a quarter of the grace
// period, and at most 250 ms. A renewal after SIGTERM changes nothing.
//
// If the lock is lost suddenly, for example because somebody released it by force, the next renewal
// notices the loss. Then the command gets SIGTERM at once. It gets SIGKILL after the grace period,
// or before the last known end of validity if that is earlier.
//
// SIGKILL can be refused, as for a program under sudo. Run then waits as long as the hold is valid,
// and returns the names of the processes that still run.
//
// # Who gets the signals
//
// Without a terminal (cron, systemd, a container, CI), the command has its own process group. The
// whole group gets every signal, so the children of a script also end.
//
// In the foreground of a terminal, the command stays in this program's group. So it can read from
// the terminal, and Ctrl-C, Ctrl-\ and Ctrl-Z work as usual. SIGINT and SIGQUIT are never forwarded
// to that group, because the terminal has already sent them. They are forwarded to the group of a
// command that has made its own, as timeout(1) does. On Linux, the whole job gets SIGTERM and
// SIGKILL, and SIGHUP if the terminal is closed. The rest of the job gets other signals only after
// the command's exit.
//
// # When the job has ended
//
// The job is the command and all processes that the command starts, except daemons. A daemon is an
// orphan in another session. A process with a parent in the job belongs to the job in any session,
// as under su. If the command received a signal or died from a signal, Run waits for the whole job.
// Meanwhile, Run still forwards signals and watches the hold.
//
// On Linux, Run finds the job's processes in /proc, from the first signal or loss on. Run remembers
// their sessions, so a process that loses its parent later stays in the job. On other Unix systems,
// Run knows only the command's own process group.
//
// # The guard
//
// Nobody renews the lock while this program is dead or stopped (Ctrl-Z, SIGSTOP). So on Unix, Run
// starts this program a second time, as a guard in a session of its own, and keeps telling the
// guard when the hold ends. The guard kills the job shortly before that time, or at once if this
// program dies. The guard learns of a renewal up to a second late. A guard that dies is
// replaced at once, and after further deaths within 2 s.
//
// The guard kills the command's own process group. On Linux, it also kills the command, each
// process in the job's sessions that has inherited the job's mark, and their descendants; see the
// type mark. On other systems, it kills only the command if the command has no group of its own.
//
// # Windows
//
// Windows has no SIGTERM, so Run kills the job at the time at which it would send that signal. The
// job is a job object, which has the command and all its descendants, also daemons. Windows refuses
// to start a descendant that asks to leave the object, and kills the job if this program dies.
// After Ctrl-C, Run waits for the whole job. A further Ctrl-C after the command's exit kills the
// job.
//
// When the console closes, Run kills the job and waits for its end, so that the caller can release
// the lock in the few seconds that Windows leaves. Without a job object, Run can kill only the
// command, and tells the caller to leave the lock to its lease.
//
// The command joins the object just after its start. A program that the command starts before that
// moment escapes.
//
// # What is not guaranteed
//
//   - If this program is killed, Linux kills the command before the guard looks. The guard then
//     misses a child of the command in another session, as under su. Outside the command's own
//     process group, the guard also misses an orphan that has lost both its environment and its
//     resource limits.
//   - If this program and its guard are killed together, only the command ends, and only on Linux.
//   - A signal that does not come through this program, such as Ctrl-C, can end a parent before Run
//     has looked. A child in another session then counts as a daemon.
//   - A daemon counts as work if a process of the job adopts orphans, as tini -s does. Run
//     recognises only a nested run, by its name.
//   - Work behind ssh or docker run is no descendant of the command, so Run can't stop that work.
//   - If the command ends without a signal and leaves processes in the background, the lock is
//     released.
//   - While the machine is suspended, or the guard is stopped together with this program, nobody
//     ends the command. On Windows, that holds whenever this program is suspended. Afterwards, this
//     program kills the command at once if the lock is no longer valid.
package supervise
