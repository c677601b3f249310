// Package page has what the benchmarks share for their documents.
package page

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"image/color"
	"os"
	"os/exec"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

func init() { plot.DefaultFont.Variant = "Sans" }

// SaveSVG writes a picture that is as wide as a page.
func SaveSVG(file string, height vg.Length, paint func(draw.Canvas)) error {
	canvas := vgsvg.New(18*vg.Centimeter, height)
	c := draw.New(canvas)
	c.SetColor(color.White) // a page can be dark
	c.Fill(c.Rectangle.Path())
	paint(c)
	var text bytes.Buffer
	if _, err := canvas.WriteTo(&text); err != nil {
		return err
	}
	// The others have letters of the same width, and are on more machines.
	family := []byte("font-family:Liberation Sans")
	fonts := []byte("font-family:Liberation Sans,Arial,Helvetica,sans-serif")
	return os.WriteFile(file, bytes.ReplaceAll(text.Bytes(), family, fonts), 0o600)
}

// Commit is the one that is checked out. Changes in the documents do not count, because the
// benchmarks make them.
func Commit(ctx context.Context) string {
	hash, err := exec.CommandContext(ctx, "git", "rev-parse", "--short", "HEAD").Output()
	if err != nil {
		return "unknown commit"
	}
	commit := "commit " + strings.TrimSpace(string(hash))
	diff := exec.CommandContext(ctx, "git", "diff", "--quiet", "HEAD", "--", ":/", ":(top,exclude)docs", ":(top,exclude)"+Details)
	if diff.Run() != nil {
		return commit + " with changes"
	}
	return commit
}

// Processor is what Linux calls it.
func Processor() string {
	file, err := os.Open("/proc/cpuinfo")
	if err != nil {
		return "unknown processor"
	}
	defer file.Close()
	for lines := bufio.NewScanner(file); lines.Scan(); {
		if name, value, _ := strings.Cut(lines.Text(), ":"); strings.TrimSpace(name) == "model name" {
			return cmp.Or(strings.TrimSpace(value), "unknown processor")
		}
	}
	return "unknown processor"
}
