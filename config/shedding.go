package config

// LoadShedding controls when the client drops calls that would not finish in time. The client can
// delay new calls to an overloaded master, and can remove waiters from the queue of an overloaded
// lock. Renewals, releases and re-entries are never dropped.
type LoadShedding int

const (
	// ShedAuto is the default. The client throttles new calls when replies consistently take longer
	// than a threshold. The threshold is the mean of the calls' time limits, with each limit capped
	// at 1.5 s. If a master spends over a third of its time running scripts, the threshold is
	// halved, and the mean gives the most weight to short limits. The client also drops waiters
	// that cannot finish their work before their deadline.
	//
	// In a sudden overload, throttling can take 10 s to begin. It can take over 30 s behind a
	// rate-limiting proxy, or if INFO is unavailable. Clients behind such a proxy keep their locks,
	// but complete little work if their deadlines are short.
	//
	// Throttling usually ends within 5 s of the trouble, even if the route has become slower. It can
	// last if round trips take over half of a call's time, or less if the route is uneven or the
	// server is busy. To find out whether an overload has ended, a client that can send only one or
	// two calls at a time lets replies slow down again now and then.
	//
	// Throttled calls wait in the client, so that Redis keeps working near its capacity. TryLock is
	// throttled for at most one Timeout. New calls can overtake older ones. The client also
	// throttles if goroutines wait over a second for a CPU, or if Redis is starved of CPU time.
	//
	// To protect held locks, the client sends no more calls than a slow server can answer in a
	// sixth of LockWatchdogTimeout or in 3 s, whichever is shorter. With a short lease, this limit
	// also throttles calls on a slow network or in a busy process. With a lease of 3 s, half of the
	// calls or more can fail if round trips rise to 0.7 s, or to 0.4 s with a replica. In that
	// case, use a longer lease. With any lease, a burst of calls just after many slow replies can
	// be delayed by one more round trip.
	ShedAuto LoadShedding = iota
	// ShedWhenSlow is like ShedAuto, but the client treats every slow reply as overload. Use it
	// with a proxy or a hosting plan that limits requests, because Redis does not report such
	// limits. With this value, a slow network, a busy process, another program's scripts or a few
	// short deadlines can make calls fail even though the server is healthy.
	ShedWhenSlow
	// ShedNever never delays a call or drops a waiter. Nor does it reorder the waiters of a heavily
	// contended lock because many calls are cancelled. The client still reorders waiters if they
	// keep giving up before Redis replies. With ShedNever, nearly all calls can time out under
	// overload, and late renewals can cause holds to be lost.
	ShedNever
)

var sheddingNames = enum[LoadShedding]{"auto", "when-slow", "never"}

// String returns auto, when-slow or never. Other values are shown as a number.
func (s LoadShedding) String() string { return sheddingNames.name(s) }

// MarshalText returns auto, when-slow or never. Other values are an error.
func (s LoadShedding) MarshalText() ([]byte, error) { return sheddingNames.marshal(s) }

// UnmarshalText parses auto, when-slow or never, in upper or lower case, so that the value can come
// from a flag or a file. Any other text is an error and leaves s unchanged.
func (s *LoadShedding) UnmarshalText(text []byte) error {
	return sheddingNames.unmarshal(s, "LoadShedding", text)
}
