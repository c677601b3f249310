package ownership

// A hold that resumes a ticket keeps the low 10 bits of the ticket's thread id. resumeSuffixes is
// the number of values that these bits can have.
const resumeSuffixes = 1 << 10

// ThreadIDForResume returns a new thread id for the hold that resumes a ticket. The id has the same
// low bits as the ticket's thread id, so that a tool which watches the lock can tell a Resume from
// a release and a new acquisition.
func ThreadIDForResume(ticketThread int64) int64 {
	last := threadCounter.Add(resumeSuffixes) // reserve one id for each value of the low bits
	return firstGeneratedThread + (last-(last-ticketThread)&(resumeSuffixes-1))%threadBlockSize
}

// MayBeResumedFrom reports whether thread may belong to the hold that has resumed the ticket. It
// compares only the low bits of the ids, so one in 1024 unrelated ids also matches.
func MayBeResumedFrom(thread, ticketThread int64) bool {
	return IsTicketThreadID(ticketThread) && IsGeneratedThreadID(thread) && (thread-ticketThread)&(resumeSuffixes-1) == 0
}
