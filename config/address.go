package config

import (
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/internal/clip"
)

// Address is the address of one server, in the form that net.Dial accepts.
type Address struct {
	// Network is "tcp" or "unix".
	Network string
	// Addr is host:port, with brackets around an IPv6 address, or the path of the socket.
	Addr string

	scheme string
}

// String returns the address in a form that Single accepts, without the user, password or database.
func (a Address) String() string {
	if a.scheme == "" {
		return a.Addr
	}
	if a.Network == "unix" {
		return strings.ReplaceAll((&url.URL{Scheme: a.scheme, Path: a.Addr}).String(), "@", "%40")
	}
	return (&url.URL{Scheme: a.scheme, Host: a.Addr}).String()
}

// sameAs reports whether two addresses have the same network and the same text, ignoring case.
func (a Address) sameAs(b Address) bool {
	return a.Network == b.Network && strings.EqualFold(a.Addr, b.Addr)
}

// endpoint is a parsed address, including its credentials, database and query parameters.
type endpoint struct {
	Address
	query
	username, password string
	hasPassword        bool // also true for an empty password, as in "user:@"
	database           int  // noDatabase if the address has none
}

const noDatabase = -1

// schemes maps each URL scheme to its network, and to whether the scheme requires TLS.
var schemes = map[string]struct {
	network   string
	encrypted bool
}{
	"redis":      {"tcp", false},
	"valkey":     {"tcp", false},
	"rediss":     {"tcp", true},
	"valkeys":    {"tcp", true},
	"redis+uds":  {"unix", false},
	"valkey+uds": {"unix", false},
	"unix":       {"unix", false},
}

// encrypted reports whether the scheme demands TLS. An address without a scheme may use TLS too.
func (a Address) encrypted() bool { return schemes[a.scheme].encrypted }

const (
	defaultPort    = "6379"
	sentinelPort   = "26379"
	addressForms   = "redis://host:port/db, rediss://…, valkey://…, valkeys://…, unix:///path, redis+uds:///path or host:port"
	formsAdvice    = "must be " + addressForms
	encodingAdvice = formsAdvice +
		"; percent-encode special characters in the user and password, or use Username and Password"
)

// percentEncoded escapes the characters in the credentials that Redisson accepts but url.Parse
// rejects.
func percentEncoded(address string) string {
	logIn := address[:strings.LastIndexByte(address, '@')+1]
	var text strings.Builder
	for _, b := range []byte(logIn) {
		if b <= ' ' || b >= 0x7f || strings.IndexByte("\"<>[\\]^`{|}", b) >= 0 {
			fmt.Fprintf(&text, "%%%02X", b)
		} else {
			text.WriteByte(b)
		}
	}
	return text.String() + address[len(logIn):]
}

// parseAddress parses one address. port is the default port. Errors from net/url are never
// returned, because they quote the address, including its password.
func parseAddress(raw, port string) (endpoint, *FieldError) {
	if raw == "" {
		return endpoint{}, addressFault("an empty address", formsAdvice)
	}
	if javafile.IsConnectionString(raw) {
		return endpoint{}, addressFault(javafile.ConnectionString, "must be "+javafile.URLInstead)
	}
	scheme, _, hasScheme := strings.Cut(raw, "://")
	if !hasScheme {
		return parseBare(raw)
	}
	located, parameters, _ := strings.Cut(raw, "?")
	if strings.Contains(parameters, "@") { // probably a password that is not encoded
		return endpoint{}, addressFault(`an address with an "@" after a "?"`, encodingAdvice)
	}
	u, err := url.Parse(percentEncoded(located))
	if err != nil || !strings.EqualFold(scheme, u.Scheme) {
		return endpoint{}, addressFault("not a valid URL", encodingAdvice)
	}
	kind, known := schemes[u.Scheme]
	if !known {
		return endpoint{}, addressFault("an address with the scheme "+quoteIfSafe(raw, scheme), formsAdvice)
	}
	if strings.Contains(raw, "#") {
		return endpoint{}, addressFault(`an address with "#"`, encodingAdvice)
	}
	e := endpoint{database: noDatabase, Address: Address{scheme: u.Scheme}}
	e.username = u.User.Username()
	e.password, e.hasPassword = u.User.Password()
	var fault *FieldError
	if kind.network == "unix" {
		fault = e.setSocket(located, u)
	} else if fault = e.setHostPort(located, u.Hostname(), portOf(u, port)); fault == nil {
		fault = e.setDatabase(located, u.Path)
	}
	if strings.Contains(e.Addr, "&password=") { // messages show hosts and paths, so the password would leak
		return endpoint{}, addressFault("an address with a password in its host or path", `put a "?" before the first parameter`)
	}
	if fault == nil {
		fault = e.setQuery(parameters)
	}
	return e, fault
}

// isList reports whether raw consists of several valid addresses with commas between them. Ask only
// about a text that is no valid address, because a password or a path may contain a comma.
func isList(raw string) bool {
	parts := strings.FieldsFunc(raw, func(r rune) bool { return r == ',' })
	for _, part := range parts {
		if _, fault := parseAddress(strings.TrimSpace(part), defaultPort); fault != nil {
			return false
		}
	}
	return len(parts) > 1
}

// listFault returns the error for a list in the place of one address. next says where the parts go.
func listFault(next string) *FieldError {
	return addressFault("several addresses in one string", "each string must contain one address, so split it at the commas and "+next)
}

// portOf returns the port of u, or byDefault if u has no port. It returns "" for a colon without a
// port, which is probably a mistake.
func portOf(u *url.URL, byDefault string) string {
	if u.Port() == "" && !strings.HasSuffix(u.Host, ":") {
		return byDefault
	}
	return u.Port()
}

// parseBare reads host:port. The port is required, because otherwise any misspelt word would be a
// host.
func parseBare(raw string) (endpoint, *FieldError) {
	e := endpoint{database: noDatabase}
	host, port, err := net.SplitHostPort(raw)
	if err != nil || port == "" || strings.ContainsFunc(raw, notInHost) {
		return e, addressFault(quoteIfSafe(raw, raw)+", which is neither a URL nor host:port", encodingAdvice)
	}
	fault := e.setHostPort(raw, host, port)
	return e, fault
}

// notInHost reports whether r is invalid in a host name. url.Parse either rejects such a character,
// or treats it as the end of the host.
func notInHost(r rune) bool {
	return r <= ' ' || r == 0x7f || strings.ContainsRune(`/@?#=\"<>^{|}`+"`", r)
}

func (e *endpoint) setHostPort(raw, host, port string) *FieldError {
	switch {
	case host == "":
		return addressFault("an address without a host", formsAdvice)
	case strings.Contains(host, ":") && !strings.Contains(raw, "["):
		return addressFault("an address with more than one host, or an IPv6 address without brackets",
			"must have a single host, as in redis://[::1]:6379")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return addressFault("an address with the port "+quoteIfSafe(raw, port), "the port must be between 1 and 65535")
	}
	e.Network, e.Addr = "tcp", net.JoinHostPort(host, port)
	return nil
}

func (e *endpoint) setDatabase(raw, path string) *FieldError {
	db := strings.TrimPrefix(path, "/")
	if db == "" {
		return nil
	}
	n, err := strconv.ParseUint(db, 10, 31)
	if err != nil {
		return addressFault("an address with the database "+quoteIfSafe(raw, db),
			"put a number between 0 and 2147483647 after the slash, or omit the slash")
	}
	e.database = int(n)
	return nil
}

func (e *endpoint) setSocket(raw string, u *url.URL) *FieldError {
	if u.Host != "" || len(u.Path) < 2 {
		return addressFault("a Unix socket without an absolute path",
			"use three slashes before the path, as in redis+uds:///run/redis.sock")
	}
	// An "@" in the path is probably the end of a password that has an unencoded "/". Reject the
	// address, because messages show the path and would leak the password.
	_, after, _ := strings.Cut(raw, "://")
	if _, path, _ := strings.Cut(after, "/"); strings.Contains(path, "@") {
		return addressFault(`a Unix socket with an "@" in its path`,
			`write "%40" for an "@" in the path, or "%2F" for a "/" in the password`)
	}
	e.Network, e.Addr = "unix", u.Path
	return nil
}

func addressFault(value, allowed string) *FieldError {
	return &FieldError{Field: "Servers", Value: value, Allowed: allowed}
}

// quoteIfSafe quotes a part of an address for an error message. It hides the part if the address
// may contain a password, because an unescaped password can end up in any part.
func quoteIfSafe(address, piece string) string {
	if strings.ContainsAny(address, "@?#=") {
		return "(not shown because it may contain a password)"
	}
	return strconv.Quote(clip.Text(piece))
}
