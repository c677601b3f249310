package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The languages.
const (
	golang = "go"
	java   = "java"
)

var kinds = []string{"plain", "fair", "fenced", "spin", "read", "write", "multi", "expirable1", "expirable4", "semaphore1", "semaphore4"}

// permitsOf is the number at the end of a semaphore's kind, and 0 for a lock.
func permitsOf(kind string) int {
	permits, _ := strconv.Atoi(kind[len(kind)-1:]) // a lock's kind ends with a letter
	return permits
}

// How the requests of a service come, if not from callers in a loop on a client that stays.
const (
	atRandom = "random" // they do not wait for each other, and pause is the mean time between two
	fresh    = "new"    // a caller opens a client for each section, as a short-lived process does
)

// service is one process of a fleet. With clients, it stands for so many small services.
type service struct {
	language, kind string
	clients        int           // 0: the one client that the process always has
	callers        int           // of each client
	pattern        string        // empty, atRandom or fresh
	pause          time.Duration // of a caller between its sections, on average
	roundTrip      time.Duration // 0: no delay is added
}

func (s service) String() string { return fmt.Sprintf("%s:%v:%v", s.name(), s.pause, s.roundTrip) }

func (s service) name() string {
	name := s.language + ":" + s.kind + ":"
	if s.clients > 0 {
		name = strconv.Itoa(s.clients) + "x" + name
	}
	if s.pattern == atRandom {
		return name + atRandom
	}
	return name + strconv.Itoa(s.callers) + s.pattern
}

// arrivals are the same for each seed, so that both languages get the same requests.
func (s service) arrivals(seed uint64, length time.Duration) (list []arrival) {
	if s.pattern != atRandom {
		return nil
	}
	random := rand.New(rand.NewPCG(seed, 0))
	for at := time.Duration(0); at < length; at += time.Duration(random.ExpFloat64() * float64(s.pause)) {
		list = append(list, arrival{at.Microseconds(), random.IntN(max(s.clients, 1))})
	}
	return list
}

func (s service) in(language string) service {
	s.language = language
	return s
}

// fleet is services that contend for one lock.
type fleet struct {
	services []service
	work     time.Duration // in a section
	listener bool          // somebody subscribes to the lock's channel, and never takes the lock
}

// String is the arguments that run the fleet.
func (f fleet) String() string {
	words := []string{"-work", f.work.String()}
	for _, s := range f.services {
		words = append(words, s.String())
	}
	if f.listener {
		words = append(words, "listener")
	}
	return strings.Join(words, " ")
}

func (f fleet) has(language string) bool {
	return slices.ContainsFunc(f.services, func(s service) bool { return s.language == language })
}

// inJava is the same fleet before the migration.
func (f fleet) inJava() fleet {
	f.services = slices.Clone(f.services)
	for i := range f.services {
		f.services[i].language = java
	}
	return f
}

// parseFleet reads services. roundTrip is for those that name none.
func parseFleet(work, roundTrip time.Duration, words []string) (fleet, error) {
	f := fleet{work: work}
	for _, word := range words {
		if word == "listener" {
			f.listener = true
			continue
		}
		s, err := parseService(word, roundTrip)
		if err != nil {
			return f, fmt.Errorf("service %q: %w", word, err)
		}
		f.services = append(f.services, s)
	}
	if len(f.services) == 0 {
		return f, fmt.Errorf("%q has no service, such as go:plain:4", words)
	}
	first := f.services[0].kind
	if slices.ContainsFunc(f.services, func(s service) bool { return s.kind != first && permitsOf(s.kind)+permitsOf(first) > 0 }) {
		return f, fmt.Errorf("%q: services that share a semaphore need the same kind", words)
	}
	return f, nil
}

func parseService(word string, roundTrip time.Duration) (s service, err error) {
	parts := strings.Split(word, ":")
	if len(parts) < 3 || len(parts) > 5 {
		return s, fmt.Errorf("%d parts; write language:kind:callers[:pause[:round trip]], after all flags", len(parts))
	}
	s = service{kind: parts[1], roundTrip: roundTrip}
	if err := s.parseCounts(parts[0], parts[2]); err != nil {
		return s, err
	}
	if s.language != golang && s.language != java {
		return s, fmt.Errorf("the language is %s or %s", golang, java)
	}
	if !slices.Contains(kinds, s.kind) {
		return s, fmt.Errorf("the kind is one of %s", strings.Join(kinds, ", "))
	}
	times := []*time.Duration{&s.pause, &s.roundTrip}
	for i, text := range parts[3:] {
		if *times[i], err = time.ParseDuration(text); err != nil || *times[i] < 0 {
			return s, fmt.Errorf("%q is no time such as 0 or 2.5ms", text)
		}
	}
	if s.pattern == atRandom && s.pause < 100*time.Microsecond {
		return s, errors.New("random requests need the mean time between two as their pause, at least 0.1ms")
	}
	return s, nil
}

// parseCounts reads the language with its number of clients, and the callers with their pattern.
func (s *service) parseCounts(language, callers string) (err error) {
	const most = 1000
	s.language = language
	if count, rest, ok := strings.Cut(language, "x"); ok {
		s.language = rest
		if s.clients, err = strconv.Atoi(count); err != nil || s.clients < 1 || s.clients > most {
			return fmt.Errorf("the clients are 1 to %d, as in 30xgo", most)
		}
	}
	if callers == atRandom {
		s.pattern = atRandom
		return nil
	}
	callers, isFresh := strings.CutSuffix(callers, fresh)
	if isFresh {
		s.pattern = fresh
	}
	if s.callers, err = strconv.Atoi(callers); err != nil || s.callers < 1 || s.callers > most {
		return fmt.Errorf("the callers are 1 to %d, as in 4 or 4%s, or %s", most, fresh, atRandom)
	}
	if isFresh && s.clients > 0 {
		return errors.New("callers that open their own clients take no number of clients")
	}
	return nil
}
