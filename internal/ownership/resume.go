package ownership

// resumeSuffixes is the number of values of the low bits that ResumedThread copies from a ticket.
const resumeSuffixes = 1 << 10

// ResumedThread returns a new thread id for the hold that resumes a ticket. The id has the same low
// bits as the ticket's thread id, so that a tool which watches the lock can tell a Resume from a
// release and a new acquisition.
func ResumedThread(ticket int64) int64 {
	last := threadCounter.Add(resumeSuffixes) // reserve one id for each value of the low bits
	return firstGeneratedThread + (last-(last-ticket)&(resumeSuffixes-1))%threadBlockSize
}

// IsResumedFrom reports whether ResumedThread can have made thread from the ticket's thread id. It
// also returns true for one in 1024 unrelated generated ids.
func IsResumedFrom(thread, ticket int64) bool {
	return IsTicket(ticket) && IsFresh(thread) && (thread-ticket)&(resumeSuffixes-1) == 0
}
