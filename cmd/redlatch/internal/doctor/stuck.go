package doctor

import (
	"context"
	"fmt"
	"slices"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// stuckShown limits how many suspicious locks CheckLocks inspects.
const stuckShown = 100

// CheckLocks returns findings about stuck locks. It looks for locks and permits that never expire,
// fair queues whose first waiter is dead, and semaphores that block all their waiters.
func CheckLocks(ctx context.Context, s *locks.Servers, search locks.Search) []Finding {
	found, err := s.Find(ctx, search)
	findings := []Finding{{Level: Fine, Text: inUse(found.Locks)}}
	if err != nil {
		findings = []Finding{unchecked(Warning, "Not all locks could be checked", err)}
	}
	if found.Forbidden > 0 {
		findings = append(findings, Finding{Level: Fine, Text: fmt.Sprintf("Keys skipped because this user is not allowed to read them: %d.", found.Forbidden)})
	}
	if found.Counters {
		findings = append(findings, Finding{Level: Fine, Text: "Semaphores and latches may be missing: a server has more than 10,000 channels, or does not list them."})
	}
	if found.Marks > 0 && err == nil {
		findings = append(findings, Finding{Level: Fine, Text: fmt.Sprintf("Job marks, which are not counted as locks: %d.", found.Marks)})
	}
	return slices.Concat(findings, checkCounters(s, found.Locks), checkSuspects(ctx, s, found.Locks))
}

// checkCounters returns the findings about the first stuckShown semaphores that have any.
func checkCounters(s *locks.Servers, all []locks.Lock) (findings []Finding) {
	var seen int
	rest := Finding{Level: Fine}
	for _, l := range all {
		if l.Counter == nil {
			continue
		}
		some := checkCounter(s, l)
		if seen += min(len(some), 1); seen <= stuckShown {
			findings = append(findings, some...)
		} else if slices.ContainsFunc(some, func(f Finding) bool { return f.Level == Warning }) {
			rest.Level = Warning
		}
	}
	if seen > stuckShown {
		rest.Text = fmt.Sprintf("Other semaphores that are exhausted, not set, or have permits without a lease: %d.", seen-stuckShown)
		findings = append(findings, rest)
	}
	return findings
}

// checkSuspects inspects the first stuckShown locks that have no TTL or a queue. Those without a
// TTL come first, because a queue is usually healthy.
func checkSuspects(ctx context.Context, s *locks.Servers, all []locks.Lock) (findings []Finding) {
	var endless, queued []locks.Lock
	for _, l := range all {
		switch {
		case l.Counter != nil:
		case l.TTL == locks.NoTTL:
			endless = append(endless, l)
		case l.Queued > 0:
			queued = append(queued, l)
		}
	}
	suspects := slices.Concat(endless, queued)
	for _, l := range suspects[:min(len(suspects), stuckShown)] {
		troubles, err := s.Troubles(ctx, l.Name)
		if err != nil { // the remaining locks would fail in the same way
			failed := unchecked(Warning, printable.Text(l.Name)+" could not be checked", err)
			failed.Server = l.Server
			return append(findings, failed)
		}
		for _, trouble := range troubles {
			findings = append(findings, Finding{
				Level: Warning, Server: l.Server, Text: printable.Text(l.Name) + ": " + trouble.Text, Advice: trouble.Purpose + ":", Command: trouble.Command,
			})
		}
	}
	if rest := len(suspects) - stuckShown; rest > 0 { // no warning of its own, because it shows no fault
		findings = append(findings, Finding{
			Level: Fine, Text: fmt.Sprintf("Other locks with a queue or without a TTL that were not checked: %d.", rest),
			Advice: "To list them:", Command: s.Command("ls --limit 0"),
		})
	}
	return findings
}

// inUse returns a sentence with the numbers of locks, semaphores and latches.
func inUse(all []locks.Lock) string {
	var lockCount, semaphores, latches int
	for _, l := range all {
		switch {
		case l.Counter == nil:
			lockCount++
		case l.Kind == locks.Latch:
			latches++
		default:
			semaphores++
		}
	}
	if lockCount == len(all) {
		return areCounted(int64(lockCount), "lock") + " held or waited for."
	}
	return fmt.Sprintf("Held or waited for: locks %d, semaphores %d, latches %d.", lockCount, semaphores, latches)
}

// areCounted returns the start of a sentence, such as "1 lock is" or "2 locks are".
func areCounted(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun + " is"
	}
	return fmt.Sprintf("%d %ss are", n, noun)
}

// checkCounter returns findings that explain why a semaphore blocks its waiters, or may block them
// later. A semaphore without free permits causes no warning if all held permits have a lease.
func checkCounter(s *locks.Servers, l locks.Lock) (findings []Finding) {
	add := func(level Level, text string) {
		findings = append(findings, Finding{
			Level: level, Server: l.Server, Text: printable.Text(l.Name) + ": " + text, Advice: "To see more:", Command: s.Command("inspect", l.Name),
		})
	}
	c := l.Counter
	if c.Unleased > 0 {
		add(Warning, locks.UnleasedText(c))
	}
	exhausted := fmt.Sprintf("The semaphore is exhausted, and has waiting clients: %d. ", l.Waiting)
	switch {
	case c.Unset:
		add(Warning, locks.UnsetText)
	case l.Kind == locks.Latch || l.Waiting == 0 || c.Value > 0:
	case l.Kind == locks.Semaphore:
		add(Warning, exhausted+locks.BareText)
	case c.Unleased > 0:
		add(Warning, exhausted+"Not all of its permits are returned automatically.")
	case c.Value+c.Held <= 0:
		add(Warning, exhausted+"It has no permits at all.")
	default:
		add(Fine, exhausted+"Its permits are returned when they are released or expire.")
	}
	return findings
}
