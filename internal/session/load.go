package session

import (
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/topology"
)

// The pause between two questions about a master's load doubles from the first to the longest. A
// peak must be noticed early, and a slow route should cost few requests.
const (
	firstLoadPause   = 40 * time.Millisecond
	longestLoadPause = 500 * time.Millisecond
)

// askForLoad tells a master's window which share of the server's time goes to scripts, for as long
// as the window wants to know. Only one question is open at a time.
func (s *Session) askForLoad(master *topology.Node) {
	last, lastKnown := master.ReadLoad(s.Life)
	if !lastKnown {
		master.Window.Report(s.Now(), 0)
	}
	for pause := firstLoadPause; conn.Sleep(s.Life, pause); pause = min(2*pause, longestLoadPause) {
		if !master.Window.KeepAsking(s.Now()) {
			return
		}
		next, known := master.ReadLoad(s.Life)
		var share float64
		if known && lastKnown {
			share, _ = next.ShareSince(last)
		}
		master.Window.Report(s.Now(), share)
		last, lastKnown = next, known
	}
}
