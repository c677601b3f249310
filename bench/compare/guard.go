package main

import (
	"errors"
	"fmt"
)

// tolerance is by how much a ratio to the floor may be worse than in the report.
const tolerance = 0.25

// guarded are the figures whose ratios to the floor are checked. The median is checked only where
// there is no time of a section, because other work on the machine changes it more.
var guarded = []string{sectionTime, medianTime, clientCPU, serverCPU}

// guard compares a run with the report in the repository. A ratio fails when all of its confidence
// interval is worse than that of the report, and by more than the tolerance.
func (r report) guard(committed report) error {
	var errs, missing []error
	checked := 0
	for _, c := range r.Comparisons {
		now, before := c.of("redlatch"), committed.comparison(c.Name).of("redlatch")
		if now != nil && before == nil {
			missing = append(missing, fmt.Errorf("%s: the report lacks this case; run make bench", c.Name))
		}
		if now == nil || before == nil || c.Entries[0].Library != committed.comparison(c.Name).Entries[0].Library {
			continue
		}
		_, timed := before.ToFirst[sectionTime]
		for _, name := range guarded {
			if name == medianTime && timed {
				continue
			}
			is, was := now.ToFirst[name], before.ToFirst[name]
			if was.High == 0 || is.High == 0 {
				continue
			}
			checked++
			if is.Low > was.High*(1+tolerance) {
				errs = append(errs, fmt.Errorf("%s: %s is %.2f (%.2f–%.2f) times the floor, and was %.2f (%.2f–%.2f)",
					c.Name, name, is.Median, is.Low, is.High, was.Median, was.Low, was.High))
			}
		}
	}
	if checked == 0 {
		return errors.New("this run and the report have no ratio in common; use -libraries floor,redlatch and -cases requests")
	}
	fmt.Printf("\nguard: %d of %d ratios are more than %.0f %% worse than in the report\n", len(errs), checked, 100*tolerance)
	return errors.Join(append(errs, missing...)...)
}
