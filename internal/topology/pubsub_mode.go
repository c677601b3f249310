package topology

// pubSubMode says whether a lock's messages use plain pub/sub, sharded pub/sub, or both. A
// subscriber in one mode does not receive messages that are published in the other mode.
type pubSubMode uint8

const (
	plainMode pubSubMode = iota
	shardedMode
	bothModes
)

// shardedFlags returns one flag for each kind of pub/sub in use: false for plain, true for sharded.
func (w pubSubMode) shardedFlags() []bool {
	return [...][]bool{plainMode: {false}, shardedMode: {true}, bothModes: {true, false}}[w]
}

// configuredMode returns the mode that Redisson would use for a key or channel with the same
// configuration. With PlainAndSharded, it returns bothModes in place of shardedMode.
func (t *Topology) configuredMode(l *routes, key string) pubSubMode {
	switch {
	case !l.isSharded(l.slot(key)):
		return plainMode
	case t.cfg.PlainAndSharded:
		return bothModes
	default:
		return shardedMode
	}
}

// modeOf returns the mode that this client uses for a key or channel.
func (t *Topology) modeOf(l *routes, key string) pubSubMode {
	if len(l.masters) == 1 && t.otherMode.allowed.Load() {
		return bothModes
	}
	return t.configuredMode(l, key)
}

// Sharded reports whether Redisson, with the same configuration, would publish a lock's messages
// with SPUBLISH.
func (t *Topology) Sharded(key string) bool {
	return t.configuredMode(t.layout.Load(), key) != plainMode
}

// BothWays reports whether this client uses both plain and sharded pub/sub for a lock.
func (t *Topology) BothWays(key string) bool { return t.modeOf(t.layout.Load(), key) == bothModes }
