package main

import (
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/render"
	"github.com/redlatch/redlatch/lua"
)

func newScripts(std cli.Stdio) *cobra.Command {
	var asJSON bool
	var source, annotated string
	cmd := &cobra.Command{
		Use:   "scripts",
		Short: "List the Lua scripts that Redlatch runs on the server",
		Long: "scripts lists every script that Redlatch sends, with the SHA-1 that EVALSHA needs.\n" +
			"Use it to review the scripts, or to add them to an allowlist.",
		Example: "  redlatch scripts\n  redlatch scripts --json\n  redlatch scripts --annotated acquire_in_line\n" +
			"  redlatch scripts --source acquire | sha1sum",
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case source != "":
				return printSource(std.Out, source)
			case cmd.Flags().Changed("annotated"):
				return printAnnotated(std.Out, annotated)
			case asJSON:
				return printScriptsJSON(std.Out)
			default:
				return printScripts(std.Out)
			}
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON array, with keys, arguments and replies")
	cmd.Flags().StringVar(&source, "source", "", "print the script with this `name`, byte for byte as it is sent")
	cmd.Flags().StringVar(&annotated, "annotated", "", "print the script with this `name`, including its comments and each part's source file")
	cmd.MarkFlagsMutuallyExclusive("json", "source", "annotated")
	return cmd
}

func printScripts(out io.Writer) error {
	rows := [][]string{{"NAME", "SHA-1", "PURPOSE"}}
	for _, s := range lua.Catalog() {
		rows = append(rows, []string{s.Name, s.SHA1, firstSentence(s.Purpose)})
	}
	return render.Table(out, rows)
}

// firstSentence shortens a script's purpose for the table. --json prints the whole text.
func firstSentence(text string) string {
	if end := strings.Index(text, ". "); end >= 0 {
		return text[:end+1]
	}
	return text
}

type scriptJSON struct {
	Name    string      `json:"name"`
	SHA1    string      `json:"sha1"`
	Purpose string      `json:"purpose"`
	Keys    []paramJSON `json:"keys"`
	Args    []paramJSON `json:"args"`
	Replies []paramJSON `json:"replies"`
}

type paramJSON struct {
	Name     string `json:"name"`
	Meaning  string `json:"meaning"`
	Variadic bool   `json:"variadic,omitempty"`
}

func printScriptsJSON(out io.Writer) error {
	var list []scriptJSON
	for _, s := range lua.Catalog() {
		list = append(list, scriptJSON{s.Name, s.SHA1, s.Purpose, paramsJSON(s.Keys), paramsJSON(s.Args), paramsJSON(s.Replies)})
	}
	return cli.PrintJSON(out, list)
}

func paramsJSON(params []lua.Param) []paramJSON {
	list := make([]paramJSON, len(params))
	for i, p := range params {
		list[i] = paramJSON(p)
	}
	return list
}

func printSource(out io.Writer, name string) error {
	for _, s := range lua.Catalog() {
		if s.Name == name {
			_, err := io.WriteString(out, s.Source)
			return cli.Exit(cli.ExitUnavailable, err)
		}
	}
	return unknownScript(name)
}

func printAnnotated(out io.Writer, name string) error {
	text, found := lua.Annotated(name)
	if !found {
		return unknownScript(name)
	}
	_, err := io.WriteString(out, text)
	return cli.Exit(cli.ExitUnavailable, err)
}

func unknownScript(name string) error {
	var names []string
	for _, s := range lua.Catalog() {
		names = append(names, s.Name)
	}
	return cli.Usagef("unknown script %s; the scripts are: %s", printable.Argument(name), strings.Join(names, ", "))
}
