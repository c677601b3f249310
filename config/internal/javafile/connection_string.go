package javafile

import "strings"

// These texts are the value and the advice of the fault for a connection string. They quote
// nothing, because such a string has a password. A "+" must be encoded, because Redisson reads it
// as a space.
const (
	ConnectionString = "an Azure connection string for .NET (not shown because it may contain a password)"
	URLInstead       = `a URL such as rediss://:password@host:port, with "%2F" for each "/" and "%2B" for each "+" in the password; ` +
		"rediss stands for ssl=True"
)

// IsConnectionString reports whether an address is a connection string of .NET, such as
// "host:6380,password=…,ssl=True", or one option of such a string that was split at its commas. A
// scheme may stand before it.
//
// No host name has an "=". A log-in, a path and a query may have one, so they are not looked at.
func IsConnectionString(address string) bool {
	if _, rest, isURL := strings.Cut(address, "://"); isURL {
		address = rest
	}
	if end := strings.IndexAny(address, "/?#"); end >= 0 {
		address = address[:end]
	}
	host := address[strings.LastIndexByte(address, '@')+1:]
	return strings.Contains(host, "=") && !strings.Contains(host, "&password=") // which is a query without its "?"
}
