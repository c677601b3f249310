package main

import (
	_ "embed"
	"fmt"
	"slices"

	"github.com/redlatch/redlatch/bench/internal/page"
)

//go:embed start.md.tmpl
var startTemplate string

// renderStart writes the section on the start, if the report has that measurement.
func (r report) renderStart(folder string) error {
	if r.Start == nil {
		return nil
	}
	text, err := page.Fill(startTemplate, nil, r.Start)
	if err != nil {
		return err
	}
	return page.WriteSection(folder, "start", text)
}

// Cell returns a library's median time: in round trips, or in milliseconds if there is no delay.
func (r startRow) Cell(library string) string {
	times := slices.Sorted(slices.Values(r.Times[library]))
	if len(times) == 0 {
		return "–"
	}
	median := times[(len(times)-1)/2]
	if r.RoundTrip == 0 {
		return fmt.Sprintf("%.0f ms", 1000*median.Seconds())
	}
	return fmt.Sprintf("%.1f", median.Seconds()/r.RoundTrip.Seconds())
}
