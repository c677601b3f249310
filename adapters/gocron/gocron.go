// Package gocron lets schedulers in several processes share jobs, so that each run happens in only
// one process. It is for programs that use github.com/go-co-op/gocron/v2, which the code below
// imports as cron. For a new job, prefer Redlatch's periodic package, which does not require you to
// choose a minimum hold.
//
// With a [Locker], each run of a CronJob is performed by the process that acquires its lock. The
// minimum hold keeps that lock after a short run, so that a late process does not repeat the run.
// Give each job its own Locker, with a minimum hold of half the job's shortest interval:
//
//	locker := gocron.NewLocker(func(job string) redlatch.Locker {
//		return rlock.New(client, "lock:job:"+job)
//	}, redlatch.WithMinHold(12*time.Hour)).RetryFor(10 * time.Second)
//	_, err := scheduler.NewJob(cron.CronJob("0 3 * * *", false), cron.NewTask(report),
//		cron.WithName("report"), cron.WithDistributedJobLocker(locker))
//
// With an [Elector], one process runs all the jobs until it stops:
//
//	// With a signal's context, the next leader would start while jobs are still running here.
//	elector := gocron.NewElector(context.Background(), rlock.New(client, "lock:scheduler"))
//	defer elector.Close()
//	scheduler, err := cron.NewScheduler(cron.WithDistributedElector(elector))
//
// # What is not guaranteed
//
// A DurationJob measures its interval from the start of its own process, so with a Locker, every
// process may run it in turn. Use a CronJob or an Elector instead.
//
// If the servers are unavailable when a job is due, and for longer than [Locker.RetryFor] allows,
// no process performs that run. With a Locker, the function passed to cron.AfterLockError receives
// the error. It also receives redlatch.ErrNotAcquired when another process performs the run.
//
// With an Elector, runs are skipped between a leader's crash and the end of its lease.
//
// A job is not notified if its lock or the leadership is lost, and another process may start the
// next run. A long job should do its work inside redlatch.Run, using a lock with a different name.
// Your function's context is then cancelled if that lock is lost.
//
// # Sharing jobs with Java
//
// Java services can take part with Redisson's getLock. However, if Java unlocks a job after running
// it and Go arrives later, the job runs again. [Moving jobs from Java] explains what to do,
// including for an Elector.
//
// [Moving jobs from Java]: https://github.com/redlatch/redlatch/blob/main/docs/java-jobs.md
package gocron

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/leader"
)

// Locker implements gocron.Locker.
type Locker struct {
	newLock  func(job string) redlatch.Locker
	options  []redlatch.AcquireOption
	retryFor time.Duration
}

var _ gocron.Locker = (*Locker)(nil)

// NewLocker creates a Locker. newLock returns the lock for a job name, so each job needs a unique
// name; see gocron.WithName. Jobs with the same name share a lock, so running one job can cause
// another to be skipped.
//
// Use redlatch.WithMinHold with half the job's shortest interval, and pass the Locker to gocron's
// WithDistributedJobLocker. The time spent in the WithLimitConcurrentJobs queue, the clock skew
// between hosts and [Locker.RetryFor] must add up to less than that minimum hold. Otherwise a late
// process repeats the run. With a concurrency limit, gocron requests the lock only when a job
// leaves the queue, so run frequent jobs on a scheduler that has no such limit.
//
// During the minimum hold, a manual rerun is skipped even if the previous run failed, so handle
// retries inside the job. A manual run or a run at startup also starts a minimum hold, which can
// cause the next scheduled run to be skipped. After a schedule change, new runs are skipped until
// the old minimum hold ends, or until you free the lock with ForceUnlock or the CLI's unlock
// command. Free the lock only while the job is idle.
//
// Avoid redlatch.WithWait. With gocron's WithLimitConcurrentJobs, a process that keeps finding
// locks held falls further behind each time it waits. Eventually it reaches a job that another
// process has already run and whose lock is free again, and runs that job a second time.
func NewLocker(newLock func(job string) redlatch.Locker, opts ...redlatch.AcquireOption) *Locker {
	return &Locker{newLock: newLock, options: opts}
}

// RetryFor returns a Locker that keeps retrying for d while the servers are failing, so that a
// short outage does not cause a missed run. It never waits for a lock that another process holds.
// With the default settings, 10 s is enough to outlast the failover pause that occurs when a
// replica stops. Keep d below the minimum hold, as described in [NewLocker]. If d is 0 or less, the
// Locker makes a single attempt. Any other d below 1 ms makes Lock return an error.
func (l *Locker) RetryFor(d time.Duration) *Locker {
	retrying := *l
	retrying.retryFor = d
	return &retrying
}

// retryPause is between two attempts of a Locker.
const retryPause = 250 * time.Millisecond

// Lock makes one attempt, or waits up to the limit set by redlatch.WithWait. If another process
// holds the lock, gocron skips this run. If the servers fail, Lock retries as described in
// [Locker.RetryFor], until ctx is done.
func (l *Locker) Lock(ctx context.Context, job string) (gocron.Lock, error) {
	if 0 < l.retryFor && l.retryFor < time.Millisecond {
		return nil, fmt.Errorf("RetryFor: %v is less than 1ms; a duration needs a unit, such as time.Second", l.retryFor)
	}
	giveUp := time.Now().Add(l.retryFor)
	for {
		hold, err := checked(l.newLock(job).TryLock(ctx, l.options...))
		if err == nil {
			return hold, nil
		}
		serversFail := errors.Is(err, redlatch.ErrUnavailable) || errors.Is(err, redlatch.ErrNotReplicated)
		if !serversFail || time.Until(giveUp) < retryPause {
			return nil, err // not a gocron.Lock that is a nil *redlatch.Hold
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return nil, errors.Join(ctx.Err(), err)
		}
	}
}

// checked refuses a success without a hold, as redlatch.Run does. This module has its own version,
// so it must not use the core's internal check.
func checked(hold *redlatch.Hold, err error) (*redlatch.Hold, error) {
	if end := hold.Err(); err == nil && errors.Is(end, redlatch.ErrNotHeld) && !errors.Is(end, redlatch.ErrLost) {
		return nil, fmt.Errorf("redlatch: %w: the Locker returned a nil, zero or released hold without an error; "+
			"to mock a lock, use redlatchtest.NewLocker", redlatch.ErrNotStarted)
	}
	return hold, err
}

// ErrNotLeader is returned by Elector.IsLeader while this process is not the leader.
var ErrNotLeader = errors.New("redlatch: this process does not lead the schedulers")

// pause is between two attempts while the lock can't be used.
const pause = time.Second

// Elector implements gocron.Elector.
type Elector struct {
	last     atomic.Pointer[attempt]
	answered chan struct{} // closed after the first attempt
	end      context.CancelFunc
	ended    chan struct{}
}

var _ gocron.Elector = (*Elector)(nil)

// NewElector starts waiting for the lock, and makes this process the leader while it holds the
// lock. The Elector stops when ctx is done, when Close is called, when the client is closed, or
// when the lock or an option causes a permanent error. It retries after all other errors.
//
// Do not pass a context that is cancelled by a signal: the next leader would start while jobs are
// still running here. Call Close after the scheduler's Shutdown, which waits for jobs up to
// gocron's WithStopTimeout. Make that timeout longer than your longest job.
func NewElector(ctx context.Context, lock redlatch.Locker, opts ...redlatch.AcquireOption) *Elector {
	ctx, end := context.WithCancel(ctx)
	e := &Elector{answered: make(chan struct{}), end: end, ended: make(chan struct{})}
	go func() {
		defer close(e.ended)
		for {
			err := leader.Run(ctx, &candidate{lock, e}, func(leading context.Context) error {
				return lead(ctx, leading)
			}, opts...)
			// The name can be in use only for a time, and somebody can give the user the rights.
			if !errors.Is(err, redlatch.ErrWrongType) && !errors.Is(err, redlatch.ErrUnavailable) {
				return
			}
			select {
			case <-time.After(pause):
			case <-ctx.Done():
				return
			}
		}
	}()
	return e
}

// lead returns when the leadership has ended. Jobs do not learn that the client was closed, and can
// still run. So it then outlasts the second in which its return would free the lock, unless the
// elector ends, too.
func lead(elector, leading context.Context) error {
	<-leading.Done()
	if errors.Is(context.Cause(leading), redlatch.ErrClosed) {
		select {
		case <-time.After(2 * time.Second):
		case <-elector.Done():
		}
	}
	return leading.Err()
}

// IsLeader returns nil while this process is the leader. Otherwise it returns ErrNotLeader with the
// reason, which is redlatch.ErrNotAcquired if another process is the leader. IsLeader waits for the
// first attempt to finish, so that jobs can start immediately.
func (e *Elector) IsLeader(ctx context.Context) error {
	select {
	case <-e.answered:
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrNotLeader, ctx.Err())
	}
	last := e.last.Load()
	if err := cmp.Or(last.err, last.hold.Err()); err != nil {
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	return nil
}

// Close gives up leadership. Stop the scheduler first, so that no job is still running.
func (e *Elector) Close() error {
	e.end()
	<-e.ended
	return nil
}

// attempt is how an attempt to lead has ended.
type attempt struct {
	hold *redlatch.Hold
	err  error
}

// candidate is the lock of an Elector, which is told of each attempt.
type candidate struct {
	redlatch.Locker
	elector *Elector
}

// Lock makes a single attempt first: Lock alone says nothing while another process leads.
func (c *candidate) Lock(ctx context.Context, opts ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	hold, err := checked(c.Locker.TryLock(ctx, append(slices.Clip(opts), redlatch.WithWait(0))...))
	if errors.Is(err, redlatch.ErrNotAcquired) {
		c.tell(hold, err)
		hold, err = checked(c.Locker.Lock(ctx, opts...))
	}
	c.tell(hold, err)
	return hold, err
}

func (c *candidate) tell(hold *redlatch.Hold, err error) {
	if c.elector.last.Swap(&attempt{hold, err}) == nil {
		close(c.elector.answered)
	}
}
