package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/doctor"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/free"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/reply"
)

type doctorFlags struct {
	view
	name    string
	noTrial bool
	timeout time.Duration
	lock    string
	length  time.Duration
	target
}

const doctorHelp = `doctor looks at the settings and the state of all masters, at the way to them,
at the sentinels, and at all locks and semaphores. It also tries a plain, a fair,
a write and a fenced lock with names of its own: one client holds the lock,
another one waits and must be woken. So it shows whether this user may do what
these need. With --no-trial, it only reads.

doctor watches each master's load for a second or more. It warns if scripts take
over a third of the server's time. It also warns if the median round trip takes
over 100 ms longer than opening a TCP connection, unless the server runs no
scripts, this machine is too busy, or the delay is steady, as through a tunnel.

The exit code is 0 if all is well, 1 after a warning, and 2 after an error.
It is 69 if doctor can't connect.

With --lock NAME, doctor does something else: it finds out whether the Java
services mean the same lock by NAME as you do with these flags. It looks and
listens in all databases and under prefixes, and only reads. Make a Java service
take the lock meanwhile. The exit code is 0 for the same lock, 1 if Java was not
seen, and 2 if Java takes another lock. NAME can also be a semaphore or a latch.
If Java was not seen with this lock, doctor shows other locks that Java held
meanwhile, the most similar names first.

--lock has these limits:
- It sees only the servers that you name, and can miss a lock that is taken
  rarely and held for milliseconds.
- It does not compare the kind of lock, or a grouped lock's codec.
- It proves nothing if the server refuses CLIENT LIST, or if Java uses RESP3.
- On a cluster with SPUBLISH it gets no messages of releases, so it can miss a
  lock under an unknown prefix. Try the likely prefix with --name-prefix.
- It can mistake a Go client with WithThreadID for Java, if that client has
  disconnected, uses WithRedis, or has a ClientName on Redis 6.2.
- At an expirable semaphore, it tells the two languages apart by the ids of the
  permits, and mistakes one of Java's in 64 for Go's.
- At any other semaphore or a latch, it recognises Java only if Java waits or
  releases while no Go client is connected.`

func newDoctor(std stdio) *cobra.Command {
	var f doctorFlags
	cmd := &cobra.Command{
		Use:        "doctor",
		SuggestFor: []string{"check", "ping"},
		Short:      "Find what makes locks unsafe or slow here, and say what to do",
		Long:       doctorHelp,
		Example: "  redlatch doctor\n  redlatch doctor --name app:doctor    # for a user that may only use app:*\n" +
			"  redlatch doctor --config application.yml --strict --lock order:1 --for 2m\n" +
			"  redlatch doctor --json | jq 'select(.level != \"ok\")'",
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("lock") {
				return f.compare(cmd.Context(), std)
			}
			if flag := given(cmd.Flags(), append([]string{"for", "map"}, targetFlags...)); flag != "" {
				return usagef("--%s needs --lock NAME", flag)
			}
			return f.run(cmd.Context(), std)
		},
	}
	f.register(cmd, "print a JSON object for each finding, one per line")
	cmd.Flags().StringVar(&f.name, "name", "redlatch-doctor", "how the `names` of the locks begin that are tried")
	cmd.Flags().BoolVar(&f.noTrial, "no-trial", false, "try no locks")
	cmd.Flags().DurationVar(&f.timeout, "timeout", time.Minute, "stop looking for locks after this time")
	cmd.Flags().StringVar(&f.lock, "lock", "", "find out whether Java services mean the same lock by this `name`, as it is in your code")
	cmd.Flags().DurationVar(&f.length, "for", 30*time.Second, "how long --lock waits for a Java service to take the lock")
	f.registerTarget(cmd, &f.connection)
	cmd.MarkFlagsMutuallyExclusive("lock", "name")
	cmd.MarkFlagsMutuallyExclusive("lock", "timeout")
	return cmd
}

func (f *doctorFlags) run(ctx context.Context, std stdio) error {
	ctx, finish := interruptible(ctx)
	defer finish()
	f.java.ownDoubts = true
	servers, err := f.open(ctx, std)
	if err != nil {
		return err
	}
	defer servers.Close()
	worst := 0
	show := func(findings []doctor.Finding) error {
		for _, found := range findings {
			switch found.Level {
			case doctor.Fault:
				worst = exitFaulty
			case doctor.Warning:
				worst = max(worst, exitFailed)
			}
			if err := f.print(std.out, found); err != nil {
				return err
			}
		}
		return nil
	}
	if err := show(append(doubtsOf(f.cfg), doctor.Check(ctx, servers, f.name)...)); err != nil {
		return err
	}
	if !f.noTrial {
		if err := show(tryKinds(ctx, servers, f.cfg, f.name)); err != nil {
			return err
		}
	}
	search, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	progress, clearLine := progress(std.err)
	findings := doctor.CheckLocks(search, servers, locks.Search{Progress: progress, Counters: true})
	clearLine()
	if err := show(findings); err != nil {
		return err
	}
	if sig := finish(); sig != nil {
		return exit(sig.code(), errors.New("interrupted; not all was looked at"))
	}
	if worst != 0 {
		return &exitError{code: worst} // the output says why
	}
	return nil
}

func (f *doctorFlags) print(out io.Writer, found doctor.Finding) error {
	if f.asJSON {
		return printLine(out, found)
	}
	text := found.Text
	if found.Server != "" {
		text = found.Server + "  " + text
	}
	const indent = "         "
	hanging := func(text, indent string) string {
		return strings.ReplaceAll(wrapped(printable.Line(text), widthOf(out)-len(indent)), "\n", "\n"+indent)
	}
	lines := fmt.Sprintf("%-8s %s\n", found.Level, hanging(text, indent))
	if found.Advice != "" {
		lines += indent + "  " + hanging(found.Advice, indent+"  ") + "\n"
	}
	if found.Command != "" { // on one line, so that it can be copied
		lines += indent + "  " + printable.Line(found.Command) + "\n"
	}
	_, err := io.WriteString(out, lines)
	return exit(exitUnavailable, err)
}

const (
	trialLease = 10 * time.Second // if the tool is killed, its locks end soon
	trialWait  = 3 * time.Second
	// trialPause lets the waiter begin to listen. If it does not, it gets the lock all the same.
	trialPause = 100 * time.Millisecond
)

// tryKinds tries a lock of each kind, and deletes what is left of it.
func tryKinds(ctx context.Context, servers *locks.Servers, cfg config.Config, name string) []doctor.Finding {
	findings, tried := tryLocks(ctx, cfg, name+":"+uuid.NewString())
	for _, lock := range tried {
		if err := free.Leftovers(ctx, servers, lock); err != nil {
			text := fmt.Sprintf("Keys of the lock %s may be left behind: %v", lock, err)
			return append(findings, doctor.Finding{Level: doctor.Warning, Text: text, Advice: "Delete them. Nobody else uses this name."})
		}
	}
	return findings
}

// tryLocks passes a lock of each kind from one client to another. It returns their names, too.
func tryLocks(ctx context.Context, cfg config.Config, name string) (findings []doctor.Finding, tried []string) {
	cfg.FallbackPoll = time.Hour // so that only a message wakes the waiter
	var clients [2]*redlatch.Client
	defer func() {
		for _, client := range clients {
			if client != nil {
				_ = client.Close()
			}
		}
	}()
	for i := range clients {
		client, err := redlatch.Open(ctx, cfg)
		if err != nil {
			return []doctor.Finding{{Level: doctor.Fault, Text: "Locks can't be used: " + err.Error()}}, nil
		}
		clients[i] = client
	}
	for _, kind := range kinds {
		if kind.name == "read" { // readers do not wait for each other
			continue
		}
		lock := name + ":" + kind.name
		found, err := tryLock(ctx, kind.name, kind.lock(clients[0], lock), kind.lock(clients[1], lock))
		findings, tried = append(findings, found), append(tried, lock)
		if _, ofServer := whatToDo(err); ofServer {
			break // the other kinds would fail in the same way
		}
	}
	return findings, tried
}

// tryLock lets one client hold a lock while another one waits for it. The error is in the finding,
// too.
func tryLock(ctx context.Context, kind string, first, second redlatch.Locker) (doctor.Finding, error) {
	failed := func(err error) (doctor.Finding, error) {
		advice, _ := whatToDo(err)
		return doctor.Finding{Level: doctor.Fault, Text: fmt.Sprintf("A %s lock does not work: %v", kind, err), Advice: advice}, err
	}
	began := time.Now()
	hold, err := first.TryLock(ctx, redlatch.WithLease(trialLease))
	if err != nil {
		return failed(err)
	}
	took := time.Since(began)
	var passed *redlatch.Hold
	done := make(chan error, 1)
	go func() {
		var err error
		passed, err = second.Lock(ctx, redlatch.WithLease(trialLease), redlatch.WithWait(trialWait))
		done <- err
	}()
	time.Sleep(trialPause)
	began = time.Now()
	if err := hold.Unlock(ctx); err != nil {
		return failed(errors.Join(err, <-done))
	}
	err = <-done
	woke := time.Since(began)
	if errors.Is(err, redlatch.ErrNotAcquired) {
		return doctor.Finding{
			Level: doctor.Fault, Text: fmt.Sprintf("A waiter for a %s lock is not woken: it does not get the message of the release.", kind),
			Advice: "Allow this user the channels &redisson_* and the commands to publish and to subscribe; see docs/operations.md.",
		}, err
	}
	if err == nil {
		err = passed.Unlock(ctx)
	}
	if err != nil {
		return failed(err)
	}
	return doctor.Finding{Level: doctor.Fine, Text: fmt.Sprintf("A %s lock is acquired in %s, and passed to a waiter in %s.",
		kind, took.Round(10*time.Microsecond), woke.Round(10*time.Microsecond))}, nil
}

// whatToDo is the advice about the error of a lock, if the error does not say it itself. ofServer
// says whether the server refuses all locks.
func whatToDo(err error) (advice string, ofServer bool) {
	switch reply.Of(err).Kind {
	case reply.Forbidden, reply.UnknownCommand:
		return "See the rule for users in docs/operations.md. --name sets names that this user may use.", false
	case reply.OutOfMemory:
		return "The server's memory is full. Give it more.", true
	case reply.CannotPersist:
		return "Look at the server's log and at its disk.", true
	case reply.NoReplicas:
		return "Look at the replicas, or at min-replicas-to-write.", true
	case reply.ReadOnly:
		return "", true
	default:
		return "", false
	}
}
