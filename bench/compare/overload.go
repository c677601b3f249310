package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/redlatch/redlatch/bench/internal/delay"
	"github.com/redlatch/redlatch/bench/internal/libraries"
)

// What the flag -cases calls the overloads.
const (
	saleName        = "overload of a lock in a flash sale"
	peakName        = "overload of a server in a peak"
	hurriedPeakName = "overload of a server in a hurried peak"
)

// overload is a case in which more requests arrive than can be served, and its results. These name
// their own traffic and machine, so they stay true beside the results of another run.
type overload struct {
	Name      string
	Traffic   traffic
	Run       runOfPart
	Timelines []timeline
}

// overloads come after all other cases, because they leave many idle threads in the JVM.
var overloads = []overload{
	{Name: saleName, Traffic: traffic{
		Usual: 10, Peak: 200, Before: 1, During: 8,
		Deadline: time.Second, Work: 50 * time.Millisecond, OneName: true,
	}},
	{Name: peakName, Traffic: peakTraffic(500 * time.Millisecond)},
	// redsync gives an attempt up after 400 ms. That sheds load only if the deadline is longer.
	{Name: hurriedPeakName, Traffic: peakTraffic(400 * time.Millisecond)},
}

func peakTraffic(deadline time.Duration) traffic {
	return traffic{
		Usual: 350, Peak: 1000, Before: 3, During: 8, After: 7,
		Deadline: deadline, Work: 10 * time.Millisecond, Scripts: 1000,
	}
}

const (
	// overloadClients of a library share the requests.
	overloadClients = 3
	// overloadRoundTrip is that of a server in the same data centre.
	overloadRoundTrip = time.Millisecond
	// drainLimit is how long the last requests of a traffic may take.
	drainLimit = time.Minute
)

// chosenOverloads are none in a short run.
func chosenOverloads(words string, short bool) []overload {
	return slices.DeleteFunc(slices.Clone(overloads), func(o overload) bool { return short || !contains(o.Name, words) })
}

// overload adds the timelines of the libraries that have not failed. Fair locks differ from plain
// ones only where requests share a name.
func (s *session) overload(ctx context.Context, o overload) (errs error) {
	fmt.Printf("\n%s\n", o.Name)
	o.Run = s.report.run()
	for _, l := range s.libraries {
		for _, fair := range []bool{false, true} {
			if l.Service == nil || fair && (!l.Fair || !o.Traffic.OneName) {
				continue
			}
			line, err := s.timeline(ctx, o.Traffic, l, fair)
			if err != nil {
				errs = errors.Join(errs, fmt.Errorf("%s: %w", l.Name, err))
				continue
			}
			o.Timelines = append(o.Timelines, line)
			fmt.Println(o.Traffic.summary(line))
		}
	}
	if len(o.Timelines) > 0 {
		s.report.Overloads = append(s.report.Overloads, o)
	} else if errs == nil {
		fmt.Println("none of these libraries takes part")
	}
	return errs
}

// timeline gives a library its own proxy, so that it inherits no queue from the library before.
func (s *session) timeline(ctx context.Context, t traffic, l *libraries.Library, fair bool) (timeline, error) {
	server := s.servers.single
	if l.JVM {
		err := withServices(ctx, l, server.Addr(), fair, s.warmUp/2, func(ctx context.Context, all []libraries.Service) {
			t.warmUp(ctx, all, s.warmUp/2)
		})
		if err != nil {
			return timeline{}, fmt.Errorf("warm up: %w", err)
		}
	}
	runtime.GC() // the garbage of the library before, and its keys
	if _, err := server.TryDo("FLUSHALL"); err != nil {
		return timeline{}, err
	}
	proxy, err := delay.Spawn(ctx, server.Addr(), overloadRoundTrip, t.Scripts)
	if err != nil {
		return timeline{}, err
	}
	defer proxy.Close()
	var requests []request
	length := time.Duration(t.seconds()) * time.Second
	err = withServices(ctx, l, proxy.Address, fair, length, func(ctx context.Context, all []libraries.Service) {
		requests = t.offer(ctx, all)
	})
	if err != nil {
		return timeline{}, err
	}
	line := t.count(requests)
	line.Library, line.Fair = l.Name, fair
	return line, t.checkUsualLoad(line)
}

// withServices connects the clients of a library for a use of about that length. Each must first
// serve one request, so that a library that does not work at all is not taken for overloaded.
func withServices(ctx context.Context, l *libraries.Library, address string, fair bool,
	length time.Duration, use func(context.Context, []libraries.Service),
) (err error) {
	var services []libraries.Service
	defer func() {
		for _, s := range services {
			err = errors.Join(err, within(context.WithoutCancel(ctx), time.Minute, s.Close))
		}
	}()
	for range overloadClients {
		s, err := l.Service(ctx, libraries.Servers{Master: address}, fair)
		if err != nil {
			return fmt.Errorf("open: %w", err)
		}
		services = append(services, s)
		first := func(ctx context.Context) error { return s.Handle(ctx, "first", libraries.NoWork) }
		if err := within(ctx, time.Minute, first); err != nil {
			return fmt.Errorf("first request: %w", err)
		}
	}
	return within(ctx, length+drainLimit, func(ctx context.Context) error {
		use(ctx, services)
		return context.Cause(ctx)
	})
}

// summary is for the terminal.
func (t traffic) summary(line timeline) string {
	name := line.Library
	if line.Fair {
		name += ", fair"
	}
	text := fmt.Sprintf("%-15s %.1f of %.0f finished a second, %.1f cut off",
		name, t.inPeak(line.Finished), t.limit(), t.inPeak(line.CutOff))
	if t.After > 0 {
		text += "; recovery: " + t.recoveryText(line)
	}
	return text
}

// overloadsWith are the overloads of this run, and the others of an earlier report.
func (r report) overloadsWith(earlier report) (all []overload) {
	for _, o := range overloads {
		if measured := cmp.Or(r.overload(o.Name), earlier.overload(o.Name)); measured != nil {
			all = append(all, *measured)
		}
	}
	return all
}

// overload is nil if the report does not have it.
func (r report) overload(name string) *overload {
	if i := slices.IndexFunc(r.Overloads, func(o overload) bool { return o.Name == name }); i >= 0 {
		return &r.Overloads[i]
	}
	return nil
}
