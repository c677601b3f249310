package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	usualWork      = 5 * time.Millisecond
	usualRoundTrip = 2500 * time.Microsecond
)

const (
	migrationGroup = "migration"
	randomGroup    = "random"
	manyGroup      = "many"
	distantGroup   = "distant"
	readersGroup   = "readers"
	workloadGroup  = "workload"
	kindsGroup     = "kinds"
	permitsGroup   = "permits"
	timingGroup    = "timing"
	argumentsGroup = "fleet" // has the fleet of the command line
)

// The groups of cases, in the order in which they run.
var groups = []string{migrationGroup, randomGroup, manyGroup, distantGroup, readersGroup, workloadGroup, kindsGroup, permitsGroup, timingGroup}

// lengthOf is how long the fleets of a group run.
func lengthOf(group string, length time.Duration) time.Duration {
	switch group {
	case migrationGroup, manyGroup, argumentsGroup:
		return length
	case randomGroup, distantGroup: // few requests come, and long waits are rare among them
		return length * 3 / 2
	default:
		return length / 2
	}
}

// benchCase is a fleet with a name.
type benchCase struct {
	group, name string
	fleet       fleet
	alone       bool // it is not compared with Java
}

func (c benchCase) title() string { return c.group + "/" + c.name }

func fleetOf(work, roundTrip time.Duration, services string) fleet {
	f, err := parseFleet(work, roundTrip, strings.Fields(services))
	if err != nil {
		panic(err) // the cases are constants
	}
	return f
}

func usual(services string) fleet { return fleetOf(usualWork, usualRoundTrip, services) }

// mixed is two services in Go and one in Java that are alike otherwise.
func mixed(rest string) string { return fmt.Sprintf("go:%[1]s go:%[1]s java:%[1]s", rest) }

func allCases() (cases []benchCase) {
	compared := func(group, name string, f fleet) { cases = append(cases, benchCase{group, name, f, false}) }
	alone := func(group, name string, f fleet) { cases = append(cases, benchCase{group, name, f, true}) }
	for moved := range 4 {
		services := strings.Repeat("go:plain:4 ", moved) + strings.Repeat("java:plain:4 ", 3-moved)
		compared(migrationGroup, fmt.Sprintf("%d of 3 in Go", moved), usual(services))
	}
	for _, percent := range []int{20, 35} {
		gap := (usualWork * 100 / time.Duration(percent)).Round(time.Microsecond)
		name := fmt.Sprintf("10 services ask for %d %% of the time", percent)
		compared(randomGroup, name, usual("10xgo:plain:random:"+gap.String()))
	}
	compared(manyGroup, "30 services in a loop", usual("30xgo:plain:1"))
	alone(manyGroup, "100 services in a loop", usual("100xgo:plain:1"))
	for _, trip := range []string{"40ms", "80ms"} {
		compared(distantGroup, "Java is "+trip+" away", usual("go:plain:8 java:plain:1:200ms:"+trip))
	}
	// Long reads overlap, so that the lock is hardly ever free by chance.
	const longRead = 100 * time.Millisecond
	for _, language := range []string{golang, java} {
		writer, by := " "+language+":write:1:50ms", ", writer in "+languageNames[language]
		compared(readersGroup, "one service with 8 callers"+by, usual("go:read:8"+writer))
		compared(readersGroup, "10 services read now and then"+by, fleetOf(longRead, usualRoundTrip, "10xgo:read:1:100ms"+writer))
		alone(readersGroup, "a new client for each read"+by, fleetOf(longRead, usualRoundTrip, "go:read:6new:40ms"+writer))
	}
	const long = 30 * time.Millisecond
	compared(workloadGroup, "callers that pause", usual(mixed("plain:4:40ms")))
	compared(workloadGroup, "no added delay", fleetOf(usualWork, 0, mixed("plain:4")))
	compared(workloadGroup, "a Go worker in a loop, 30 ms sections", fleetOf(long, usualRoundTrip, "go:plain:1 java:plain:1:100ms"))
	compared(workloadGroup, "Java is further away, 30 ms sections", fleetOf(long, usualRoundTrip, "go:plain:2:10ms java:plain:1:100ms:5ms"))
	compared(workloadGroup, "one service", usual("go:plain:4"))
	alone(workloadGroup, "one service and an idle subscriber", usual("go:plain:4 listener"))
	alone(workloadGroup, "one caller", usual("go:plain:1"))
	alone(workloadGroup, "one caller and an idle subscriber", usual("go:plain:1 listener"))
	alone(workloadGroup, "round trips of 0.5, 2.5 and 12.5 ms", usual("go:plain:4:0:0.5ms go:plain:4:0:2.5ms go:plain:4:0:12.5ms"))
	compared(workloadGroup, "three services with one caller each", usual("go:plain:1 go:plain:1 go:plain:1"))
	compared(kindsGroup, "fair", usual("go:fair:4 go:fair:4 go:fair:4"))
	for _, kind := range []string{"fenced", "spin", "write", "multi"} {
		compared(kindsGroup, kind, usual(mixed(kind+":4")))
	}
	for _, kind := range []string{"expirable1", "expirable4", "semaphore1", "semaphore4"} {
		compared(permitsGroup, kind, usual(mixed(kind+":4")))
	}
	const short, near, far = time.Millisecond, 500 * time.Microsecond, 10 * time.Millisecond
	for _, times := range [][2]time.Duration{{near, long}, {usualRoundTrip, short}, {far, short}, {far, long}} {
		name := fmt.Sprintf("round trip %v, section %v", times[0], times[1])
		compared(timingGroup, name, fleetOf(times[1], times[0], mixed("plain:4")))
	}
	return cases
}

// choose returns the cases whose titles have one of the words, or all for no words.
func choose(words string) ([]benchCase, error) {
	all := allCases()
	if words == "" {
		return all, nil
	}
	var titles []string
	for _, c := range all {
		titles = append(titles, c.title())
	}
	wanted := strings.Split(words, ",")
	for _, word := range wanted {
		if word == "" || !slices.ContainsFunc(titles, func(title string) bool { return strings.Contains(title, word) }) {
			return nil, fmt.Errorf("no case has a title with %q; there are:\n%s", word, strings.Join(titles, "\n"))
		}
	}
	return slices.DeleteFunc(all, func(c benchCase) bool {
		return !slices.ContainsFunc(wanted, func(word string) bool { return strings.Contains(c.title(), word) })
	}), nil
}
