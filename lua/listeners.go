package lua

var readListeners = named("read_listeners")

// ReadListeners returns a call that counts the clients that wait for a read/write lock while
// readers hold it. The call publishes a message, and its result is the number of receivers. The
// result is -1 if the lock is not in read mode, or if publishing failed.
func ReadListeners(lock, channel, publish string) Call[int] {
	return Call[int]{readListeners(), []string{lock, channel}, []string{publish}, readInt}
}
