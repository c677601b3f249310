package main

import (
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
)

// build holds the version and the build details of this binary.
type build struct {
	Version  string `json:"version"` // the module's version, or "(devel)"
	Revision string `json:"revision,omitempty"`
	Time     string `json:"time,omitempty"` // the commit time
	Modified bool   `json:"modified"`       // the working tree had changes
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func newVersion(std cli.Stdio) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print version and build information",
		Args:  cli.NoArgs,
		RunE:  func(*cobra.Command, []string) error { return printVersion(std.Out, thisBuild(), asJSON) },
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON object")
	return cmd
}

func thisBuild() build {
	info, _ := debug.ReadBuildInfo()
	return buildOf(info)
}

// buildOf returns the build details from info. info is nil if the binary has no build information.
func buildOf(info *debug.BuildInfo) build {
	b := build{Version: "unknown", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	if info == nil {
		return b
	}
	if info.Main.Version != "" {
		b.Version = info.Main.Version
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.time":
			b.Time = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

func printVersion(out io.Writer, b build, asJSON bool) error {
	if asJSON {
		return cli.PrintJSON(out, b)
	}
	line := "redlatch " + b.Version
	if b.Revision != "" {
		line += " (revision " + b.Revision
		if b.Time != "" {
			line += " from " + b.Time
		}
		if b.Modified {
			line += ", modified"
		}
		line += ")"
	}
	_, err := fmt.Fprintf(out, "%s, %s, %s\n", line, b.Go, b.Platform)
	return cli.Exit(cli.ExitUnavailable, err)
}
