package connect

import (
	"bufio"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// Typed returns the server flags of the command line, quoted for a shell, so that proposed commands
// can repeat them. It masks passwords and adds --askpass, because people paste the output into bug
// reports. After [Flags.Locate], use the result of Locate: Typed would then include the default
// address.
func (c *Flags) Typed() string {
	var words []string
	asks := false
	for _, value := range c.redis {
		for address := range strings.SplitSeq(value, ",") {
			shown := printable.Address(address)
			asks = asks || strings.Contains(shown, printable.Hidden) || strings.Contains(shown, printable.HiddenInQuery)
			words = append(words, "--redis", printable.Text(shown))
		}
	}
	if asks {
		words = append(words, "--askpass")
	}
	var all cobra.Command
	new(Flags).Register(&all, "")
	all.Flags().SortFlags = false
	all.Flags().VisitAll(func(known *pflag.Flag) {
		if f := c.flags.Lookup(known.Name); f.Changed && f.Name != "redis" {
			words = append(words, flagWords(f)...)
		}
	})
	return strings.Join(words, " ")
}

// flagWords returns a flag and its value as quoted shell words.
func flagWords(f *pflag.Flag) (words []string) {
	values := []string{f.Value.String()}
	if list, is := f.Value.(pflag.SliceValue); is {
		values = list.GetSlice()
	}
	for _, value := range values {
		switch {
		case f.NoOptDefVal == "":
			words = append(words, "--"+f.Name, printable.Text(value))
		case value == f.NoOptDefVal:
			words = append(words, "--"+f.Name)
		default:
			words = append(words, "--"+f.Name+"="+printable.Text(value))
		}
	}
	return words
}

// askPassword reads a password from stdin, and substitutes it for "xxxxx" in the addresses.
func (c *Flags) askPassword(std cli.Stdio) error {
	if all := strings.Join(c.redis, ","); !strings.Contains(all, printable.Hidden) && !strings.Contains(all, printable.HiddenInQuery) {
		return cli.Usagef("--askpass needs a --redis address with xxxxx in place of the password; " +
			"write it as redis://user:xxxxx@host, or use --password-file")
	}
	var password string
	if f, is := std.In.(*os.File); is && cli.CanAnswer(f) {
		fmt.Fprint(std.Err, "Password for --redis: ")
		typed, _ := term.ReadPassword(int(f.Fd())) // an error leaves the password empty
		fmt.Fprintln(std.Err)
		password = string(typed)
	} else if std.In != nil {
		password, _ = bufio.NewReader(std.In).ReadString('\n') // EOF without a newline is fine
	}
	if password = strings.TrimRight(password, "\r\n"); password == "" {
		return cli.Usagef("--askpass received no password; type it in a terminal, or pass it on the first line of stdin")
	}
	var escaped strings.Builder
	for _, b := range []byte(password) {
		fmt.Fprintf(&escaped, "%%%02X", b)
	}
	for i := range c.redis {
		c.redis[i] = strings.ReplaceAll(c.redis[i], printable.Hidden, ":"+escaped.String()+"@")
		c.redis[i] = strings.ReplaceAll(c.redis[i], printable.HiddenInQuery, "password="+escaped.String())
	}
	return nil
}
