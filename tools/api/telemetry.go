package main

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

//go:embed testdata/metrics.go
var metricsSource []byte

var (
	telemetryName = regexp.MustCompile(`"(redlatch\.[a-z_.]+|error\.type)"`)
	telemetryUnit = regexp.MustCompile(`WithUnit\("([^"]+)"\)`)
	gaugeUnit     = regexp.MustCompile(`gauge\("([^"]+)", "([^"]+)"`)
)

// describeTelemetry returns the names that dashboards and alerts rely on, if a package has any.
func describeTelemetry(ctx context.Context, m *module, p *listed) ([]string, error) {
	switch p.folder {
	case "observe/otel":
		return openTelemetryNames(p)
	case "observe/prometheus": // its names are put together at run time
		return printedWith(ctx, m, "metrics", metricsSource)
	}
	return nil, nil
}

// openTelemetryNames returns the names of the metrics, spans and attributes, and the units.
func openTelemetryNames(p *listed) (lines []string, err error) {
	for _, file := range p.GoFiles {
		text, err := os.ReadFile(filepath.Join(p.Dir, file))
		if err != nil {
			return nil, fmt.Errorf("read the names of metrics: %w", err)
		}
		for _, name := range telemetryName.FindAllSubmatch(text, -1) {
			lines = append(lines, "telemetry "+string(name[1]))
		}
		for _, unit := range telemetryUnit.FindAllSubmatch(text, -1) {
			lines = append(lines, "unit "+string(unit[1]))
		}
		for _, gauge := range gaugeUnit.FindAllSubmatch(text, -1) {
			lines = append(lines, fmt.Sprintf("telemetry %s has the unit %s", gauge[1], gauge[2]))
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines), nil
}
