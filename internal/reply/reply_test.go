package reply

import (
	"fmt"
	"testing"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// These are replies as servers and proxies of several releases write them.
func TestAReplySaysWhetherTheCommandRanAndWhetherTryingAgainHelps(t *testing.T) {
	const script = "Error running script (call to f_2b58b1): @user_script:1: "
	for text, want := range map[string]struct {
		kind               Kind
		nothing, retryable bool
	}{
		"MOVED 1 127.0.0.1:7000":                             {Moved, true, true},
		"LOADING Valkey is loading the dataset in memory":    {Loading, true, true},
		"OOM command not allowed when used memory > 'max":    {OutOfMemory, true, false},
		script + "@user_script: 1: -OOM command not allowed": {OutOfMemory, true, false},
		script + "@user_script: 1: -READONLY You can't":      {ReadOnly, true, true},
		script + "WRONGTYPE Operation against a key":         {WrongType, true, false},
		"WRONGTYPE the hash is a read/write lock":            {OtherLockKind, true, false},
		"UNBLOCKED force unblock from blocking operation":    {Demoted, false, true},
		"NOPERM this user has no permissions to run":         {Forbidden, false, false},
		"ACL failure in script: No permissions to access":    {Forbidden, false, false},
		"The user executing the script can't run this":       {Forbidden, false, false},
		"command 'wait' is not supported by this proxy":      {UnknownCommand, false, false},
		"words that nobody has read before, READONLYish":     {Unknown, false, true},
	} {
		got := Parse(text)
		require.Equal(t, want.kind, got.Kind, text)
		require.Equal(t, want.nothing, got.CertainlyHadNoEffect(), text)
		require.Equal(t, want.retryable, got.Retryable(), text)
	}
}

func TestARedirectNamesTheAddress(t *testing.T) {
	for text, want := range map[string]string{
		"MOVED 1 127.0.0.1:7000":   "127.0.0.1:7000",
		"ASK 1 2001:db8::1:7000":   "[2001:db8::1]:7000",
		"ASK 1 [2001:db8::1]:7000": "[2001:db8::1]:7000",
		"MOVED 1 :7000":            ":7000",
		"MOVED":                    "",
		"TRYAGAIN 1 127.0.0.1:7":   "",
	} {
		require.Equal(t, want, Parse(text).RedirectAddress(), text)
	}
}

func TestOnlyAServersErrorIsAReply(t *testing.T) {
	s := redistest.Start(t)
	c := s.Client(t)
	s.Do(t, "SET", "key", "text")
	refused := c.Do(t.Context(), c.B().Hget().Key("key").Field("f").Build()).Error()
	require.Equal(t, WrongType, FromError(fmt.Errorf("read the lock: %w", refused)).Kind)
	for _, err := range []error{nil, rueidis.ErrClosing, c.Do(t.Context(), c.B().Get().Key("none").Build()).Error()} {
		require.False(t, FromError(err).IsReply(), err)
	}
}

func TestWordsOfAWrongTypeLackTheScriptsDigest(t *testing.T) {
	const words = "WRONGTYPE Operation against a key holding the wrong kind of value"
	for _, text := range []string{
		words,
		words + " script: 2a7b83c5bb94c34b91a901e5a4e4e06907e3971c, on @user_script:1.",
		"Error running script (call to f_2a7b83c5bb94c34b91a901e5a4e4e06907e3971c): @user_script:1: " + words + " ",
	} {
		require.Equal(t, words, Parse(text).WrongTypeText())
	}
}
