package ownership

// marks is how many different ends the thread ids of resumed holds have.
const marks = 1 << 10

// ResumedThread is NewThread for the hold that takes over from a ticket. It ends in the same bits
// as the ticket's thread id, so that whoever watches the lock can tell a Resume from a release and
// an acquisition.
func ResumedThread(ticket int64) int64 {
	last := freshThreads.Add(marks) // this call has all ids up to it, and one of them fits
	return firstFreshThread + (last-(last-ticket)&(marks-1))%freshCount
}

// Resumes says whether a thread id can have come from that of a ticket by ResumedThread. Of other
// fresh ones, one in 1024 passes.
func Resumes(thread, ticket int64) bool {
	return IsTicket(ticket) && IsFresh(thread) && (thread-ticket)&(marks-1) == 0
}
