package session

import (
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/reply"
)

// publishWarningInterval is the interval between warnings that the server refuses PUBLISH.
const publishWarningInterval = 10 * time.Minute

// noPubSubEffectsText is the part of a log line that says what happens if the ACL forbids Pub/Sub.
const noPubSubEffectsText = "so this user's waiters poll, other users' Go waiters wake up seconds late, " +
	"Java waiters are not notified, and calls cannot wait for a fair lock"

// NoteRefusedPublish records that the server has refused a Pub/Sub message about key. It returns
// the ACL rule that allows such messages. It logs that rule only at intervals, because each release
// would repeat the warning. It never blocks.
func (s *Session) NoteRefusedPublish(key string) (rule string) {
	s.Servers.NoteRefusedMessage(key)
	rule = reply.PubSubACLRule(config.ChannelPrefix, s.Servers.Sharded(key))
	now, due := s.Now(), s.nextPublishWarningAt.Load()
	if int64(now) >= due && s.nextPublishWarningAt.CompareAndSwap(due, int64(now.Add(publishWarningInterval))) {
		s.Log.Warn("the server refused to notify the waiters, "+noPubSubEffectsText, "key", key, "grant", rule)
	}
	return rule
}
