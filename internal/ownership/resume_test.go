package ownership

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestResumedThreadsAreFreshAndPointToTheirTicket(t *testing.T) {
	freshThreads.Store(freshCount - 20*marks) // so that they wrap around
	seen := make(map[int64]bool)
	for range 100 {
		ticket := NewTicketThread()
		one, other := ResumedThread(ticket), ResumedThread(ticket)
		for _, thread := range []int64{-ticket, one, other, NewThread()} {
			_, fresh := Owner{Thread: thread}.Past()
			require.True(t, fresh && !seen[thread], thread)
			seen[thread] = true
		}
		require.True(t, Resumes(one, ticket) && Resumes(other, ticket))
		require.False(t, Resumes(one+1, ticket))
		require.False(t, Resumes(one%marks, ticket), "a thread of Java")
	}
}
