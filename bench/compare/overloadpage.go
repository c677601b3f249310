package main

import (
	_ "embed"
	"fmt"
	"image/color"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"
	"time"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/redlatch/redlatch/bench/internal/libraries"
	"github.com/redlatch/redlatch/bench/internal/page"
)

//go:embed overload.md.tmpl
var overloadTemplate string

// chartFile is below the root of the repository.
const chartFile = "docs/benchmarks/peak.svg"

// columns are the libraries in the table and the chart. The colours stay apart for the
// colour-blind.
var columns = []struct {
	library, title string
	color          color.Color
}{
	{"redlatch", "Redlatch", color.RGBA{0x00, 0x72, 0xb2, 0xff}},
	{"shedwhenslow", "Redlatch, ShedWhenSlow", color.RGBA{0x56, 0xb4, 0xe9, 0xff}},
	{"redisson", "Redisson", color.RGBA{0xe6, 0x9f, 0x00, 0xff}},
	{"redsync", "redsync", color.RGBA{0x00, 0x9e, 0x73, 0xff}},
	{"redislock", "redislock", color.RGBA{0xcc, 0x79, 0xa7, 0xff}},
}

// renderOverloads writes their section and the chart, unless the report has no overloads.
func (r report) renderOverloads(folder string) error {
	if len(r.Overloads) == 0 {
		return nil
	}
	if peak := r.overload(peakName); peak != nil {
		if err := peak.plot(filepath.Join(folder, chartFile)); err != nil {
			return err
		}
	}
	text, err := r.overloadDocument()
	if err != nil {
		return err
	}
	return page.WriteSection(folder, "overload", text)
}

func (r report) overloadDocument() (string, error) {
	var runs []string
	var peaks []*overload
	for _, o := range r.Overloads {
		runs = append(runs, o.Run.String())
		if !o.Traffic.OneName {
			peaks = append(peaks, &o)
		}
	}
	return page.Fill(overloadTemplate, overloadFunctions, map[string]any{
		"Peak": r.overload(peakName), "Peaks": peaks, "Sale": r.overload(saleName), "Runs": slices.Compact(runs),
		"Chart": chartFile, "Clients": overloadClients, "RoundTrip": overloadRoundTrip,
		"Threads": libraries.ServiceThreads,
	})
}

// overloadFunctions are those of the template.
var overloadFunctions = template.FuncMap{
	"limit": traffic.limit,
	"shares": func(o *overload) string {
		return o.cells(false, func(line timeline) string {
			return fmt.Sprintf("%.0f %% (%s)", 100*o.Traffic.inPeak(line.Finished)/o.Traffic.limit(), o.Traffic.recoveryText(line))
		})
	},
	"sections": func(o *overload, fair bool) string {
		return o.cells(fair, func(line timeline) string {
			return fmt.Sprintf("%.1f (%.1f)", o.Traffic.inPeak(line.Finished), o.Traffic.inPeak(line.CutOff))
		})
	},
}

func (t traffic) recoveryText(line timeline) string {
	if after, recovered := t.recovery(line); recovered {
		return fmt.Sprintf("%.1f s", after.Seconds())
	}
	return fmt.Sprintf("over %d s", t.After-proofOfRecovery)
}

// of finds the timeline of a library; nil: it took no part.
func (o *overload) of(library string, fair bool) *timeline {
	for i, line := range o.Timelines {
		if line.Library == library && line.Fair == fair {
			return &o.Timelines[i]
		}
	}
	return nil
}

// cells are a row of the table, without its title.
func (o *overload) cells(fair bool, cell func(timeline) string) string {
	var row []string
	for _, c := range columns {
		text := "–"
		if line := o.of(c.library, fair); line != nil {
			text = cell(*line)
		}
		row = append(row, text)
	}
	return strings.Join(row, " | ")
}

// plot draws the finished sections of each library, before the requests that were offered.
func (o *overload) plot(file string) error {
	t, p := o.Traffic, plot.New()
	p.Title.Text, p.Title.Padding = fmt.Sprintf("A peak on a server that can finish %.0f sections a second, with a %v deadline", t.limit(), t.Deadline), vg.Points(8)
	p.X.Label.Text, p.Y.Label.Text = "seconds", "finished sections a second\n(more is better)"
	p.Legend.Top, p.Legend.Padding = true, vg.Points(3)
	offered := make([]int, t.seconds())
	for _, r := range t.requests() {
		offered[r.arrived/time.Second]++
	}
	area := curve(offered)
	area.FillColor, area.Width = color.Gray{0xe4}, 0
	p.Add(area)
	p.Legend.Add("requests", area)
	for i, c := range columns {
		if line := o.of(c.library, false); line != nil {
			drawn := curve(line.Finished)
			// Each line is thinner than the one before, so that equal lines do not hide each other.
			drawn.Color, drawn.Width = c.color, vg.Points(4-0.75*float64(i))
			p.Add(drawn)
			p.Legend.Add(c.title, drawn)
		}
	}
	p.X.Min, p.X.Max, p.Y.Min = 0, float64(t.seconds()), 0
	if err := os.MkdirAll(filepath.Dir(file), 0o750); err != nil {
		return err
	}
	return page.SaveSVG(file, 10*vg.Centimeter, func(c draw.Canvas) {
		pad := vg.Points(8)
		p.Draw(draw.Crop(c, pad, -pad, pad, -pad))
	})
}

// curve has each count in the middle of its second.
func curve(counts []int) *plotter.Line {
	line := &plotter.Line{}
	for second, n := range counts {
		line.XYs = append(line.XYs, plotter.XY{X: float64(second) + 0.5, Y: float64(n)})
	}
	return line
}
