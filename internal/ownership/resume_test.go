package ownership

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestResumedThreadsAreFreshAndPointToTheirTicket(t *testing.T) {
	threadCounter.Store(threadBlockSize - 20*resumeSuffixes) // so that they wrap around
	seen := make(map[int64]bool)
	for range 100 {
		ticket := NewTicketThreadID()
		one, other := ThreadIDForResume(ticket), ThreadIDForResume(ticket)
		for _, thread := range []int64{-ticket, one, other, NewThread()} {
			_, fresh := Owner{Thread: thread}.SubstituteAfterHandOff()
			require.True(t, fresh && !seen[thread], thread)
			seen[thread] = true
		}
		require.True(t, MayBeResumedFrom(one, ticket) && MayBeResumedFrom(other, ticket))
		require.False(t, MayBeResumedFrom(one+1, ticket))
		require.False(t, MayBeResumedFrom(one%resumeSuffixes, ticket), "a thread of Java")
	}
}
