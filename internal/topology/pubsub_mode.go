package topology

// pubSubMode says how the messages of a lock travel. Who listens in one mode does not get what is
// published in the other.
type pubSubMode uint8

const (
	plainMode pubSubMode = iota
	shardedMode
	bothModes
)

// each has one element for each mode, which is true for the sharded one.
func (w pubSubMode) each() []bool {
	return [...][]bool{plainMode: {false}, shardedMode: {true}, bothModes: {true, false}}[w]
}

// configuredMode is the mode that a Redisson with the same configuration uses for a key or a
// channel, or both if the config asks for that.
func (t *Topology) configuredMode(l *routes, key string) pubSubMode {
	switch {
	case !l.shards(l.slot(key)):
		return plainMode
	case t.cfg.PlainAndSharded:
		return bothModes
	default:
		return shardedMode
	}
}

// modeOf is the mode that this client uses for a key or a channel.
func (t *Topology) modeOf(l *routes, key string) pubSubMode {
	if len(l.masters) == 1 && t.pubSub.otherMode.Load() {
		return bothModes
	}
	return t.configuredMode(l, key)
}

// Sharded says whether a Redisson with the same configuration sends a lock's messages by SPUBLISH.
func (t *Topology) Sharded(key string) bool {
	return t.configuredMode(t.layout.Load(), key) != plainMode
}

// BothWays says whether this client uses plain and sharded messages for a lock.
func (t *Topology) BothWays(key string) bool { return t.modeOf(t.layout.Load(), key) == bothModes }
