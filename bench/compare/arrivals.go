package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/redlatch/redlatch/bench/internal/libraries"
)

// traffic is an open-loop load: requests arrive whether or not the earlier ones have ended.
type traffic struct {
	Usual, Peak           int // requests a second
	Before, During, After int // seconds, around the peak
	Deadline              time.Duration
	Work                  time.Duration // under the lock; it stops at the deadline
	OneName               bool          // otherwise each request has its own
	Scripts               int           // that the server runs in a second; 0 is no limit
}

func (t traffic) peakEnd() int { return t.Before + t.During }
func (t traffic) seconds() int { return t.peakEnd() + t.After }

// limit is how many sections could finish in a second. A section needs two scripts.
func (t traffic) limit() float64 {
	if t.OneName {
		return 1 / t.Work.Seconds()
	}
	return float64(t.Scripts) / 2
}

// ending is what became of a request.
type ending int

const (
	unserved ending = iota // it had no lock before its deadline
	cutOff                 // its work began, but did not finish
	finished
)

// request has times since the start of the traffic.
type request struct {
	arrived, ended time.Duration // ended is the end of its work
	ending         ending
}

// requests arrive at random, but at the same times for each library.
func (t traffic) requests() (all []request) {
	random := rand.New(rand.NewPCG(1, 1))
	for at := 0.0; int(at) < t.seconds(); {
		all = append(all, request{arrived: time.Duration(at * float64(time.Second))})
		rate := t.Usual
		if t.Before <= int(at) && int(at) < t.peakEnd() {
			rate = t.Peak
		}
		at += random.ExpFloat64() / float64(rate)
	}
	return all
}

// name is that of a request's lock.
func (t traffic) name(request int) string {
	if t.OneName {
		return "article"
	}
	return "article:" + strconv.Itoa(request)
}

// warmUp makes the many calls after which a JVM compiles its code. Each caller waits for its last
// call, because an open loop would overload a JVM that is still slow.
func (t traffic) warmUp(ctx context.Context, services []libraries.Service, length time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	var callers sync.WaitGroup
	for i := range 16 {
		callers.Go(func() {
			for ctx.Err() == nil {
				_ = services[i%len(services)].Handle(ctx, t.name(i), libraries.NoWork) // the last wait fails
			}
		})
	}
	callers.Wait()
}

// offer gives the requests to the services in turn, and returns when all have ended.
func (t traffic) offer(ctx context.Context, services []libraries.Service) []request {
	all, start := t.requests(), time.Now()
	var open sync.WaitGroup
	for i := 0; i < len(all) && ctx.Err() == nil; i++ {
		time.Sleep(all[i].arrived - time.Since(start))
		open.Go(func() { t.handle(ctx, services[i%len(services)], t.name(i), start, &all[i]) })
	}
	open.Wait()
	return all
}

// handle counts the deadline from the planned arrival, so that a late start hides no delay.
func (t traffic) handle(ctx context.Context, s libraries.Service, name string, start time.Time, r *request) {
	ctx, cancel := context.WithDeadline(ctx, start.Add(r.arrived+t.Deadline))
	defer cancel()
	// The libraries report a late or failed release in different ways, so only the work counts.
	_ = s.Handle(ctx, name, func(ctx context.Context) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		select {
		case <-time.After(t.Work):
		case <-ctx.Done():
		}
		r.ended, r.ending = time.Since(start), finished
		if err := ctx.Err(); err != nil {
			r.ending = cutOff
			return err
		}
		return nil
	})
}

// timeline is what a library has made of a traffic. The lists have a count for each second.
type timeline struct {
	Library          string
	Fair             bool          `json:",omitempty"`
	Finished, CutOff []int         // by the end of their work
	Failed           []int         // all that did not finish, by their arrival
	LastFailure      time.Duration // the arrival of the last of these
}

func (t traffic) count(requests []request) timeline {
	n := t.seconds()
	line := timeline{Finished: make([]int, n), CutOff: make([]int, n), Failed: make([]int, n)}
	for _, r := range requests {
		if r.ending != finished {
			line.Failed[r.arrived/time.Second]++
			line.LastFailure = max(line.LastFailure, r.arrived)
		}
		switch second := int(r.ended / time.Second); {
		case second >= n:
		case r.ending == finished:
			line.Finished[second]++
		case r.ending == cutOff:
			line.CutOff[second]++
		}
	}
	return line
}

// checkUsualLoad fails if a library lost over a tenth of its requests before the peak. Its figures
// would then show a machine that is too busy. The last second does not count, because its requests
// can meet the peak.
func (t traffic) checkUsualLoad(line timeline) error {
	for second, failed := range line.Failed[:t.Before-1] {
		if failed > t.Usual/10 {
			return fmt.Errorf("%d requests failed in second %d, before the peak; is the machine busy?", failed, second)
		}
	}
	return nil
}

// inPeak is the mean of the counts in the peak. It leaves out the seconds of the first two
// deadlines, in which the queues are still short and any library does well.
func (t traffic) inPeak(counts []int) float64 {
	steady, sum := counts[t.Before+int(math.Ceil(2*t.Deadline.Seconds())):t.peakEnd()], 0
	for _, n := range steady {
		sum += n
	}
	return float64(sum) / float64(len(steady))
}

// proofOfRecovery is for how many seconds at the end all requests must finish.
const proofOfRecovery = 2

// recovery is the time from the end of the peak until all requests that arrive finish again.
func (t traffic) recovery(line timeline) (after time.Duration, recovered bool) {
	after = max(line.LastFailure-time.Duration(t.peakEnd())*time.Second, 0)
	return after, after < time.Duration(t.After-proofOfRecovery)*time.Second
}
