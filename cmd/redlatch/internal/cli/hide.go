package cli

import (
	"os"
	"strings"
	"unsafe"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// HidePasswords overwrites each argument that holds a password in the process's command line, which
// all users of the machine can read with ps. os.Args keeps the arguments. Call it first in main.
//
// On Unix, the strings of os.Args share their memory with the command line that the process was
// started with. Linux shows that memory. A system that shows a copy, as Windows does, still shows
// the password.
func HidePasswords() {
	previous := ""
	for i, arg := range os.Args {
		os.Args[i] = strings.Clone(arg)
		if secret := secretPart(previous, arg); secret != "" {
			// The whole value goes, because a password in a bad address can have any form.
			shown := unsafe.Slice(unsafe.StringData(secret), len(secret)) //nolint:gosec // only the clone is read from now on
			for j := range shown {
				shown[j] = 'x'
			}
		}
		previous = os.Args[i]
	}
}

// secretPart returns the part of an argument that may hold a password, or "". An address can also
// be among the arguments of the command under "run".
func secretPart(previous, arg string) string {
	value, isAddress := strings.CutPrefix(arg, "--redis=")
	isAddress = isAddress || previous == "--redis"
	if isAddress && printable.MayHoldPassword(value) || printable.Redact(value) != value {
		return value
	}
	return ""
}
