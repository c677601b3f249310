package layout

import "time"

const (
	// votersRemembered is for how long the number of voters outlasts its evidence. A sentinel that
	// has restarted on the side of a minority knows no others. But an operator can also remove some.
	votersRemembered = 5 * time.Minute
	// usualSentinels is how many sentinels of any table count, dead or alive. So a sentinel never
	// backs a master alone if two others could replace that master.
	usualSentinels = 3
)

// SentinelCount is the number of sentinels that count as voters. The zero value has seen no scan.
//
// A sentinel's table keeps every sentinel that it has ever met, so after a rolling restart only the
// youngest table is right. The number therefore starts from the smallest table, grows with the
// sentinels that are alive at one time, and shrinks to the smallest table after votersRemembered.
// Silence alone never lowers it: the silent sentinels can be the majority behind a partition.
type SentinelCount struct {
	Voters int
	// Forgettable is how many of the voters would stop counting after SENTINEL RESET.
	Forgettable int

	justifiedAt time.Time // when a scan last gave a reason for so many voters
}

// Next is the count after a scan. configured is the number of addresses in the config.
func (c SentinelCount) Next(now time.Time, views []View, configured int) SentinelCount {
	if len(views) == 0 {
		c.Voters = max(c.Voters, configured)
		return c
	}
	smallest, largest := len(views[0].Servers), 0
	for _, v := range views {
		smallest, largest = min(smallest, len(v.Servers)), max(largest, len(v.Servers))
	}
	// A sentinel that does not tell its id can answer at two addresses, but no table has it twice.
	certain := max(configured, min(len(LivingSentinels(views)), largest))
	least := max(certain, min(largest, usualSentinels))
	switch anew := max(least, smallest); {
	case c.justifiedAt.IsZero(), anew < c.Voters && now.Sub(c.justifiedAt) > votersRemembered:
		c.Voters, c.justifiedAt = anew, now
	case anew >= c.Voters:
		c.Voters, c.justifiedAt = max(c.Voters, least), now
	}
	c.Forgettable = 0
	if largest > certain {
		c.Forgettable = c.Voters - certain
	}
	return c
}

// LivingSentinels returns the ids of the sentinels that have answered, and of those that these have
// just heard from.
func LivingSentinels(views []View) map[string]bool {
	living := make(map[string]bool)
	for _, v := range views {
		living[v.By] = true
		for id := range v.Servers {
			if _, heard := v.Heard[id]; heard {
				living[id] = true
			}
		}
	}
	return living
}
