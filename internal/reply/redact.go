package reply

import (
	"regexp"
	"strings"
	"unicode"
)

// minQuotedPasswordBytes is how many leading bytes of a password a reply must contain to count as
// quoting the password. Servers shorten long arguments, such as tokens.
const minQuotedPasswordBytes = 10

var (
	// unknownLoginCommandPattern matches Redis's error for an unknown AUTH or HELLO, up to where it
	// quotes the arguments.
	unknownLoginCommandPattern = regexp.MustCompile(`(?i)^.*?(auth|hello).*?with args beginning with: `)
	// passwordFreeReplyPattern matches the replies of Redis that never quote a password. Such a reply
	// can contain the password by chance, if that is "password" or the user's name. Redacting it would
	// hide the cause and reveal the password.
	passwordFreeReplyPattern = regexp.MustCompile(`^(WRONGPASS invalid username-password pair or user is disabled|AUTH <password> called without|` +
		`NOPERM .* has no permissions to|DENIED .* in protected mode)`)
)

// RedactedError takes the place of a reply that has quoted a password. It does not wrap that reply,
// because error trackers print each error of a chain.
type RedactedError struct{ reply Reply }

func (e *RedactedError) Error() string { return e.reply.Text }

// RedactPassword removes a password that the server has quoted in the error of a login. [FromError]
// gives the result the same Kind. An error that quotes no password is returned unchanged.
func RedactPassword(err error, password string) error {
	r := FromError(err)
	text := RedactPasswordInText(r.Text, password)
	if text == r.Text {
		return err
	}
	r.Text = text
	return &RedactedError{r}
}

// RedactPasswordInText cuts off a server's reply where it begins to quote the password. The end of
// the quotation is unknown, because servers escape and shorten what they quote.
func RedactPasswordInText(text, password string) string {
	if password == "" || passwordFreeReplyPattern.MatchString(text) {
		return text
	}
	if before := unknownLoginCommandPattern.FindString(text); before != "" {
		return before + "[redacted]"
	}
	for i := range len(text) {
		if passwordBeginsAt(text, i, password) {
			return text[:i] + "[redacted]"
		}
	}
	return text
}

// passwordBeginsAt reports whether the password begins at text[i]. A short password must be a whole
// word: hiding "pass" in "invalid username-password pair" would give the password away.
func passwordBeginsAt(text string, i int, password string) bool {
	if len(password) >= minQuotedPasswordBytes {
		return strings.HasPrefix(text[i:], password[:minQuotedPasswordBytes])
	}
	return strings.HasPrefix(text[i:], password) && !isWordCharAt(text, i-1) && !isWordCharAt(text, i+len(password))
}

func isWordCharAt(text string, i int) bool {
	return i >= 0 && i < len(text) && (text[i] == '-' || unicode.IsLetter(rune(text[i])))
}
