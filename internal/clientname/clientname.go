// Package clientname makes the names by which CLIENT LIST leads from an owner in Redis to a
// process.
package clientname

import (
	"os"
	"strconv"
	"strings"
)

const prefix = "redlatch:"

// Of returns the name of a client's connections. An empty label stands for host and process.
func Of(label, clientID string) string {
	if label == "" {
		label = hostAndProcess()
	}
	return prefix + strings.Map(allowed, label) + ":" + clientID
}

// Process names this process in the record of a holder. All pods of a service can have one label,
// so host and process always follow.
func Process(label string) string {
	const longestLabel = 128 // leaves room for the host within the record's limit
	if label == "" {
		return hostAndProcess()
	}
	return label[:min(len(label), longestLabel)] + "@" + hostAndProcess()
}

func hostAndProcess() string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown-host"
	}
	return host + "/" + strconv.Itoa(os.Getpid())
}

// allowed replaces what CLIENT SETNAME refuses.
func allowed(r rune) rune {
	if r > ' ' && r <= '~' {
		return r
	}
	return '_'
}

// Parse is the inverse of Of. ok is false for the names of other connections.
func Parse(name string) (label, clientID string, ok bool) {
	rest, ok := strings.CutPrefix(name, prefix)
	i := strings.LastIndexByte(rest, ':')
	if !ok || i < 0 {
		return "", "", false
	}
	return rest[:i], rest[i+1:], true
}
