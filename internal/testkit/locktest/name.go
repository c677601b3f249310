package locktest

import (
	"context"
	"strings"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

var namePromises = []promise{
	// It takes, waits for, hands on and releases locks of names that a protocol of text could
	// stumble over.
	{"AnyBytesAreAName", nil, func(s *suite) {
		here, there := s.process(), s.process(fixture.NoFallbackPoll)
		names := []string{
			"order:1001", "{tenant}:order:1", "a}b{c}d", "a{b", "{}x", "a}b", "a{}b{c}", "{", "}", "a b\tc", "%s%d%!",
			"Größe/ключ/鍵/🔒", "line\r\nbreak", "nul\x00byte", "\xff\xfe\x80", "*3\r\n$3\r\nDEL", `"quoted"'`, "*", "?[a-z]\\",
			strings.Repeat("long", 1000), "x",
		}
		if s.wiring.Topology.frugal() {
			names = names[:s.rounds(len(names))]
		}
		// The refusals come first: a late request of an earlier waiter would count as sent by them.
		var accepted []string
		for _, name := range names {
			lock := s.wiring.New(there, name)
			s.Equal(s.wiring.Called(name), lock.Name())
			if s.wiring.Topology.Slots && config.SlotSafe(name) != nil {
				s.refuses(context.Background(), lock, redlatch.ErrBadName, nil)
				continue
			}
			accepted = append(accepted, name)
		}
		for _, name := range accepted {
			rival := s.Take(s.wiring.Rival(here, name))
			waiter := s.Queue(s.wiring.New(there, name))
			s.Release(rival)
			hold := waiter.Succeeds()
			s.isHeldBy(context.Background(), s.wiring.Rival(here, name))
			s.Release(hold)
		}
		s.nothingLeft()
	}},
	{"NameMapperIsAppliedOnce", nil, func(s *suite) {
		p := s.process(prefixed("app:"))
		lock := s.lock(p)
		s.Equal(s.wiring.Called(lockName), lock.Name())
		hold := s.Take(lock)
		if s.deployment.Keys != nil {
			keys := s.keys()
			s.Contains(keys, s.wiring.Key("app:"+lockName))
			for _, key := range keys {
				s.Equal(1, strings.Count(key, "app:"), key)
			}
		}
		s.Release(hold)
		s.nothingLeft()
	}},
	{"LocksMeetByTheirMappedName", nil, func(s *suite) {
		plain, mapped := s.process(fixture.NoFallbackPoll), s.process(prefixed("app:"))
		hold := s.Take(s.wiring.Rival(mapped, "order:1"))
		waiter := s.Queue(s.wiring.New(plain, "app:order:1"))
		s.IsFree(s.wiring.New(plain, "order:1"))
		s.Release(hold)
		s.Release(waiter.Succeeds())
	}},
}
