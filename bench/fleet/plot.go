package main

import (
	"image/color"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/redlatch/redlatch/bench/internal/page"
)

// The colours stay apart for the colour-blind.
var colors = map[string]color.Color{java: color.RGBA{0xe6, 0x9f, 0x00, 0xff}, golang: color.RGBA{0x00, 0x72, 0xb2, 0xff}}

// migration is the steps of the migration that were measured.
func (all comparisons) migration() (steps comparisons) {
	for _, c := range all {
		if c.group == groups[0] {
			steps = append(steps, c)
		}
	}
	return steps
}

// plotMigration draws a group of bars for each step, with a bar for each service.
func (all comparisons) plotMigration(file string) error {
	steps := all.migration()
	rates, err := steps.bars("acquisitions a second\n(more is better)", func(f figures) float64 { return f.rate })
	if err != nil {
		return err
	}
	waits, err := steps.bars("longest wait in seconds\n(less is better)", func(f figures) float64 { return f.longest.Seconds() })
	if err != nil {
		return err
	}
	rates.Title.Text, rates.Title.Padding = "Three services on one busy lock move to Go", vg.Points(8)
	// Two short lines, so that a font with wider letters fits, too.
	waits.X.Label.Text = "a bar for each service of 4 callers\n5 ms of work, 2.5 ms round trips"
	waits.X.Label.Padding = vg.Points(6)
	rates.Legend.Top, rates.Legend.Left, rates.Legend.XOffs = true, true, vg.Points(6)
	rates.Legend.Padding = vg.Points(3)
	rates.Y.Max *= 1.25 // room for the legend
	for _, entry := range [][2]string{{java, "Java with Redisson"}, {golang, "Go with Redlatch"}} {
		rates.Legend.Add(entry[1], &plotter.BarChart{Color: colors[entry[0]]})
	}
	return page.SaveSVG(file, 13*vg.Centimeter, func(c draw.Canvas) {
		pad := vg.Points(8)
		tiles := draw.Tiles{Rows: 2, Cols: 1, PadY: pad, PadTop: pad, PadBottom: pad, PadLeft: pad, PadRight: pad}
		canvases := plot.Align([][]*plot.Plot{{rates}, {waits}}, tiles, c)
		rates.Draw(canvases[0][0])
		waits.Draw(canvases[1][0])
	})
}

func (all comparisons) bars(what string, value func(figures) float64) (*plot.Plot, error) {
	const distance = 0.25 // of the bars of a step, where the steps have a distance of 1
	p := plot.New()
	p.Y.Label.Text = what
	var tops plotter.XYLabels
	var steps plot.ConstantTicks
	for step, c := range all {
		steps = append(steps, plot.Tick{Value: float64(step), Label: c.name})
		for i, f := range c.services {
			bar, err := plotter.NewBarChart(plotter.Values{value(f)}, vg.Points(24))
			if err != nil {
				return nil, err
			}
			bar.XMin, bar.Color, bar.LineStyle.Width = float64(step)+distance*float64(i-1), colors[f.language], 0
			p.Add(bar)
			tops.XYs, tops.Labels = append(tops.XYs, plotter.XY{X: bar.XMin, Y: value(f)}), append(tops.Labels, number(value(f)))
		}
	}
	labels, err := plotter.NewLabels(tops)
	if err != nil {
		return nil, err
	}
	labels.Offset.Y = vg.Points(2)
	for i := range labels.TextStyle {
		labels.TextStyle[i].XAlign, labels.TextStyle[i].Font.Size = text.XCenter, vg.Points(9)
		labels.TextStyle[i].Font.Variant = plot.DefaultFont.Variant
	}
	p.Add(labels)
	p.X.Tick.Marker, p.X.Min, p.X.Max = steps, -0.5, float64(len(all))-0.5
	p.Y.Min, p.Y.Max = 0, 1.1*p.Y.Max
	return p, nil
}
