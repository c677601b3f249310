package ownership

import (
	"strconv"
	"strings"
)

// ThreadOf returns the thread id in the text of an owner, or 0 if the text has no thread id.
func ThreadOf(owner string) int64 {
	_, digits, _ := strings.Cut(owner, ":")
	thread, _ := strconv.ParseInt(digits, 10, 64)
	return thread
}
