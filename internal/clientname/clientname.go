// Package clientname builds and parses the names of connections. With these names, CLIENT LIST
// shows which process an owner in Redis belongs to.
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
	return prefix + strings.Map(replaceForbiddenRune, label) + ":" + clientID
}

// Process names this process in the record of a holder. All pods of a service can have one label,
// so the host and the process id always follow the label.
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

// replaceForbiddenRune replaces a character that CLIENT SETNAME refuses.
func replaceForbiddenRune(r rune) rune {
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
