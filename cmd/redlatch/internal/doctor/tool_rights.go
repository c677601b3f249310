package doctor

import (
	"cmp"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
	"github.com/redlatch/redlatch/internal/reply"
)

// toolRights is what the tool needs besides the rule for locks, as in docs/operations.md.
const toolRights = "+scan +dbsize +llen +hscan +hrandfield +client|list +psubscribe +info +pubsub +cluster|info"

// commandForbidden reports whether the ACL has refused a command, and not only a key.
func commandForbidden(err error) bool {
	said := reply.FromError(err)
	return said.Kind == reply.Forbidden && !said.KeyForbidden()
}

// unchecked returns the finding for a check that ended with err. text says what remains unknown.
func unchecked(level Level, text string, err error) Finding {
	if commandForbidden(err) { // without the address, so that all masters give the same text
		return Finding{Level: level, Text: text + ": " + reply.FromError(err).Text + ".", rights: toolRights}
	}
	return Finding{Level: level, Text: text + ": " + err.Error()}
}

// Refused reports whether the finding only says that the ACL kept the tool from a check.
func (f Finding) Refused() bool { return f.rights != "" }

// MissingRights merges the findings of refused checks into one finding with the ACL line. The
// result has the worst of their levels, so merging does not change the exit code.
func MissingRights(user string, refused []Finding) Finding {
	user = printable.Text(cmp.Or(user, "default"))
	level := Warning
	var texts, rights []string
	for _, f := range refused {
		if f.Level == Fault {
			level = Fault
		}
		texts = appendNew(texts, f.Text)
		rights = appendNew(rights, strings.Fields(f.rights)...)
	}
	return Finding{
		Level:  level,
		Text:   "The user " + user + " lacks permissions that the CLI needs. " + strings.Join(texts, " "),
		Advice: "The CLI needs the ACL rule for locks in docs/operations.md, plus extra permissions. Use a different user, or run this command in redis-cli on each server:",
		ACL:    "ACL SETUSER " + user + " " + strings.Join(rights, " "),
	}
}

func appendNew(list []string, more ...string) []string {
	for _, text := range more {
		if !slices.Contains(list, text) {
			list = append(list, text)
		}
	}
	return list
}
