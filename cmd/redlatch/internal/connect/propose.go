package connect

import (
	"bufio"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// These stand for a password in an address that the tool shows.
const (
	hidden        = ":xxxxx@"
	hiddenInQuery = "password=xxxxx"
)

// Typed are the flags for the servers that were given, for commands that the tool proposes. They
// show no passwords, because people paste the output into tickets: such a command asks for it.
// It must be called before locate.
func (c *Flags) Typed() string {
	var words []string
	asks := false
	for _, value := range c.redis {
		for address := range strings.SplitSeq(value, ",") {
			asks = asks || strings.Contains(address, "@") || queryPassword.MatchString(address)
			words = append(words, "--redis", printable.Text(withoutPassword(address)))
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

// flagWords is a flag with its value, for a shell.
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

// askPassword puts a password in the place of the hidden one in the addresses.
func (c *Flags) askPassword(std cli.Stdio) error {
	if all := strings.Join(c.redis, ","); !strings.Contains(all, hidden) && !strings.Contains(all, hiddenInQuery) {
		return cli.Usagef("--askpass asks for the password that an address of --redis has as xxxxx, but none has that; " +
			"write it as redis://user:xxxxx@host, or use --password-file")
	}
	var password string
	if f, is := std.In.(*os.File); is && cli.CanAnswer(f) {
		fmt.Fprint(std.Err, "Password of --redis: ")
		typed, _ := term.ReadPassword(int(f.Fd())) // no answer is an empty one
		fmt.Fprintln(std.Err)
		password = string(typed)
	} else if std.In != nil {
		password, _ = bufio.NewReader(std.In).ReadString('\n') // the last line needs no end
	}
	if password = strings.TrimRight(password, "\r\n"); password == "" {
		return cli.Usagef("--askpass has got no password; type it in a terminal, or give it as the first line of the input")
	}
	var escaped strings.Builder
	for _, b := range []byte(password) {
		fmt.Fprintf(&escaped, "%%%02X", b)
	}
	for i := range c.redis {
		c.redis[i] = strings.ReplaceAll(c.redis[i], hidden, ":"+escaped.String()+"@")
		c.redis[i] = strings.ReplaceAll(c.redis[i], hiddenInQuery, "password="+escaped.String())
	}
	return nil
}

var queryPassword = regexp.MustCompile(`([?&])password=[^&]*`)

// withoutPassword hides the password of an address, also of one that is no URL.
func withoutPassword(address string) string {
	address = queryPassword.ReplaceAllString(address, "${1}"+hiddenInQuery)
	at := strings.LastIndexByte(address, '@')
	if at < 0 {
		return address
	}
	scheme, logIn, isURL := strings.Cut(address[:at], "://")
	user, _, both := strings.Cut(logIn, ":")
	switch {
	case !isURL:
		return ":xxxxx" + address[at:]
	case !both && strings.Contains(address[at:], hiddenInQuery): // so the word is the user
		return address
	case !both: // a single word can be a password
		user = ""
	}
	return scheme + "://" + user + ":xxxxx" + address[at:]
}
