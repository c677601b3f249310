package session

import (
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/reply"
)

// refusedMessagesEvery is the interval between the log lines about Pub/Sub messages that the server
// has refused to publish.
const refusedMessagesEvery = 10 * time.Minute

// effectsWithoutMessages tells the log's reader what happens if the ACL allows the user no Pub/Sub
// channels.
const effectsWithoutMessages = "so this user's waiters poll, other users' Go waiters wake up seconds late, " +
	"Java waiters are not notified, and calls cannot wait for a fair lock"

// NoteRefusedMessage records that the server has refused to publish a message about a key, and
// returns the ACL rule that allows such messages. It logs that rule only at intervals, because each
// release would repeat the warning. NoteRefusedMessage never blocks.
func (s *Session) NoteRefusedMessage(key string) (rule string) {
	s.Servers.NoteRefusedMessage(key)
	rule = reply.MessagesRule(config.ChannelPrefix, s.Servers.Sharded(key))
	now, due := s.Now(), s.nextMessageWarning.Load()
	if int64(now) >= due && s.nextMessageWarning.CompareAndSwap(due, int64(now.Add(refusedMessagesEvery))) {
		s.Log.Warn("the server refused to notify the waiters, "+effectsWithoutMessages, "key", key, "grant", rule)
	}
	return rule
}
