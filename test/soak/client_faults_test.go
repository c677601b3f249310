//go:build unix

package soak

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"time"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// onProcesses are the faults of clients and of their connections.
var onProcesses = []fault{
	{begin: (*nemesis).killProcess},
	{begin: (*nemesis).stopProcess},
	{begin: (*nemesis).cut},
	{begin: (*nemesis).partition},
	{begin: (*nemesis).delay},
	{begin: (*nemesis).narrow},
	{begin: (*nemesis).tamper},
}

// process is one whose workers have begun, if there is any. A JVM needs seconds for its start.
func (n *nemesis) process() *process {
	first := n.random.IntN(len(n.processes))
	for i := range n.processes {
		if p := n.processes[(first+i)%len(n.processes)]; p.works() {
			return p
		}
	}
	return n.processes[first]
}

func (n *nemesis) killProcess() (string, func()) {
	p := n.process()
	p.kill(n.TB)
	p.start(n.TB)
	return "kill and restart " + p.Name, nil
}

func (n *nemesis) stopProcess() (string, func()) {
	p := n.process()
	p.signal(n.TB, syscall.SIGSTOP)
	return "stop " + p.Name, func() { p.signal(n.TB, syscall.SIGCONT) }
}

func (n *nemesis) cut() (string, func()) {
	p := n.process()
	for _, r := range p.relays {
		r.Cut()
	}
	return "cut the connections of " + p.Name, nil
}

// partition loses all that passes between some processes and some servers. The connections stay
// open.
func (n *nemesis) partition() (string, func()) {
	var silent []*redistest.Relay
	var parts []string
	always := n.process()
	for _, p := range n.processes {
		if p != always && n.random.IntN(2) == 0 {
			continue
		}
		for i, r := range p.relays {
			if len(p.relays) == 1 || n.random.IntN(2) == 0 {
				r.Silence()
				silent = append(silent, r)
				parts = append(parts, fmt.Sprintf("%s-%d", p.Name, i))
			}
		}
	}
	return "partition processes and servers: " + strings.Join(parts, " "), func() {
		for _, r := range silent {
			r.Cut()
		}
	}
}

// delay makes the requests or the replies slow, up to a quarter of a lease.
func (n *nemesis) delay() (string, func()) {
	p, d := n.process(), time.Duration(n.random.Int64N(int64(n.lease/4)))
	requests, replies := d, time.Duration(0)
	if n.random.IntN(2) == 0 {
		requests, replies = 0, d
	}
	return fmt.Sprintf("delay the requests of %s by %v, the replies by %v", p.Name, requests, replies), n.eachRelay(p,
		func(r *redistest.Relay) { r.Delay(requests, replies) },
		func(r *redistest.Relay) { r.Delay(0, 0) })
}

// narrow leaves room for some requests a second.
func (n *nemesis) narrow() (string, func()) {
	p, rate := n.process(), 2000+n.random.Int64N(50_000)
	return fmt.Sprintf("limit the connections of %s to %d bytes a second", p.Name, rate), n.eachRelay(p,
		func(r *redistest.Relay) { r.Limit(rate) },
		func(r *redistest.Relay) { r.Limit(0) })
}

// tamper loses, holds back and refuses single scripts, and loses messages.
func (n *nemesis) tamper() (string, func()) {
	p := n.process()
	return "lose, hold back and refuse requests, replies and messages of " + p.Name, n.eachRelay(p,
		func(r *redistest.Relay) {
			r.OnRequest(n.randomAction)
			r.OnMessage(func(redistest.Message) bool { return rand.IntN(5) > 0 })
		},
		func(r *redistest.Relay) {
			r.OnRequest(nil)
			r.OnMessage(nil)
		})
}

// randomAction does something to one script in 25. What is held back arrives later, when its client
// may have given up. Its choices can't be repeated by the seed, as they depend on the requests.
func (n *nemesis) randomAction(cmd []string) redistest.Action {
	if !redistest.SendsScript()(cmd) {
		return redistest.Pass()
	}
	dice := rand.IntN(150)
	if dice > 5 {
		return redistest.Pass()
	}
	late := make(chan struct{})
	time.AfterFunc(rand.N(n.lease), func() { close(late) })
	return []redistest.Action{
		redistest.CutRequest(), redistest.LoseReply(), redistest.LoseReply(), redistest.HoldReply(late),
		redistest.HoldRequest(late), redistest.AnswerError("LOADING Redis is loading the dataset in memory"),
	}[dice]
}

// eachRelay does something to all relays of a process, and returns what ends it.
func (n *nemesis) eachRelay(p *process, begin, end func(*redistest.Relay)) func() {
	for _, r := range p.relays {
		begin(r)
	}
	return func() {
		for _, r := range p.relays {
			end(r)
		}
	}
}
