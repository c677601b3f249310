package layout

import (
	"strconv"
	"strings"
	"time"
)

// ScriptTime reads a reply to INFO commandstats, and returns the time that the server has spent in
// scripts and functions since its counters began. known is false if the reply has no such times.
func (i Info) ScriptTime() (total time.Duration, known bool) {
	for name, value := range i.Fields {
		command, isCommand := strings.CutPrefix(name, "cmdstat_")
		_, rest, isTimed := strings.Cut(value, ",usec=")
		if !isCommand || !isTimed {
			continue
		}
		digits, _, _ := strings.Cut(rest, ",")
		micros, err := strconv.ParseUint(digits, 10, 50) // 35 years, so that the sum fits a Duration
		if err != nil {
			return 0, false
		}
		known = true
		if strings.HasPrefix(command, "eval") || strings.HasPrefix(command, "fcall") {
			total += time.Duration(micros) * time.Microsecond
		}
	}
	return total, known
}

// ScriptReading is a server's ScriptTime at one moment.
type ScriptReading struct {
	Total time.Duration
	At    time.Time
}

// ShareSince returns the share of its time, from 0 to 1, that the server has spent in scripts since
// an earlier reading. known is false if the readings can't be from the same counters: these were
// reset, or a proxy has asked another server.
func (r ScriptReading) ShareSince(earlier ScriptReading) (share float64, known bool) {
	spent, passed := r.Total-earlier.Total, r.At.Sub(earlier.At)
	if spent < 0 || passed <= 0 || spent/2 > passed { // a client's clock can be off by a delayed reply
		return 0, false
	}
	return min(float64(spent)/float64(passed), 1), true
}
