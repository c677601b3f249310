package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// record is what happened in one run. Its lists are by service.
type record struct {
	fleet      fleet
	start, end int64 // as in job
	sections   [][]section
	roundTrips [][]time.Duration
	scripts    int // that the servers ran
}

// result is the figures of one run.
type result struct {
	services []figures
	rate     float64 // sections a second
	inUse    float64 // the share of the time in which somebody works under the lock
	scripts  float64 // for each section, also those that began after the end
}

// figures are those of one service. A wait that is open at the end of the run counts up to that
// end: what follows is a lock that fewer and fewer want.
type figures struct {
	service
	rate              float64       // sections a second that began in time
	held              time.Duration // by its sections together
	p50, p99, longest time.Duration
	measured          time.Duration // the median round trip
}

func micros(n int64) time.Duration { return time.Duration(n) * time.Microsecond }

// percentile is by the nearest rank, and 0 of nothing.
func percentile(times []time.Duration, percent int) time.Duration {
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[(len(times)*percent+99)/100-1]
}

// evaluate fails if the lock did not exclude.
func (r *record) evaluate() (*result, error) {
	all := result{scripts: float64(r.scripts) / float64(len(slices.Concat(r.sections...)))}
	length := micros(r.end - r.start)
	for i, s := range r.fleet.services {
		f := figures{service: s, measured: percentile(r.roundTrips[i], 50)}
		var waits []time.Duration
		for _, section := range r.sections[i] {
			waits = append(waits, micros(max(0, min(section.Began, r.end)-section.Asked)))
			if section.Began < r.end {
				f.rate += 1 / length.Seconds()
				f.held += micros(min(section.Ended, r.end) - section.Began)
			}
		}
		f.p50, f.p99, f.longest = percentile(waits, 50), percentile(waits, 99), percentile(waits, 100)
		all.services, all.rate = append(all.services, f), all.rate+f.rate
	}
	inUse := r.timeInUse
	if permitsOf(r.fleet.services[0].kind) > 0 {
		inUse = r.timeOfPermits
	}
	used, err := inUse()
	all.inUse = used.Seconds() / length.Seconds()
	return &all, err
}

// timeInUse counts the time of readers that overlap once. Any other overlap is an error.
func (r *record) timeInUse() (used time.Duration, err error) {
	type owned struct {
		section
		service int
	}
	var all []owned
	for i, sections := range r.sections {
		for _, s := range sections {
			all = append(all, owned{s, i})
		}
	}
	slices.SortFunc(all, func(a, b owned) int { return cmp.Or(cmp.Compare(a.Began, b.Began), cmp.Compare(a.Ended, b.Ended)) })
	var last, lastExclusive owned // those that end last, of the ones so far
	for _, s := range all {
		reads, other := r.fleet.services[s.service].kind == "read", last
		if reads {
			other = lastExclusive
		}
		if s.Began < other.Ended {
			return 0, fmt.Errorf("the lock did not exclude: service %d began a section %v before service %d ended one",
				s.service+1, micros(other.Ended-s.Began), other.service+1)
		}
		used += micros(max(0, min(s.Ended, r.end)-max(s.Began, last.Ended)))
		if s.Ended > last.Ended {
			last = s
		}
		if !reads {
			lastExclusive = s
		}
	}
	return used, nil
}

// timeOfPermits is for how long a permit was in use, on average. More sections at a time than
// permits are an error.
func (r *record) timeOfPermits() (used time.Duration, err error) {
	all := slices.Concat(r.sections...)
	slices.SortFunc(all, func(a, b section) int { return cmp.Or(cmp.Compare(a.Began, b.Began), cmp.Compare(a.Ended, b.Ended)) })
	free := make([]int64, permitsOf(r.fleet.services[0].kind)) // since when each permit is
	for _, s := range all {
		slices.Sort(free)
		if s.Began < free[0] {
			return 0, fmt.Errorf("the semaphore did not exclude: %d sections at a time, for %v", len(free)+1, micros(free[0]-s.Began))
		}
		free[0] = s.Ended
		used += micros(max(0, min(s.Ended, r.end)-s.Began))
	}
	return used / time.Duration(len(free)), nil
}

// comparison is a case with its figures, and with those of the same fleet all in Java.
type comparison struct {
	benchCase
	*result
	inJava *result // nil if it is not compared
}

// beside returns a service's sections and longest wait as multiples of those in the Java fleet.
func (c comparison) beside(f figures) (rate, longest float64) {
	if c.inJava == nil {
		return math.NaN(), math.NaN()
	}
	before, wait := c.before(f)
	return ratio(f.rate, before), ratio(f.longest.Seconds(), wait.Seconds())
}

// before is what a service gets in the Java fleet. Services that are alike there differ by chance
// alone, so it takes the mean of their sections and the longest of their waits.
func (c comparison) before(f figures) (rate float64, longest time.Duration) {
	var sum, alike float64
	for _, other := range c.inJava.services {
		if other.service == f.in(java) {
			sum, alike, longest = sum+other.rate, alike+1, max(longest, other.longest)
		}
	}
	return sum / alike, longest
}

// ratio is NaN beside nothing: a service can starve in the Java fleet.
func ratio(value, to float64) float64 {
	if to == 0 {
		return math.NaN()
	}
	return value / to
}
