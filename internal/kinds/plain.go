package kinds

import (
	"strconv"
	"strings"
	"time"

	"github.com/redlatch/redlatch/lua"
)

// This file has the parts of the plain lock (wire-protocol.md §3, §4) that other kinds have too.

// OwnerAsField is a Kind.Field.
func OwnerAsField(owner string) string { return owner }

// OneChannel is a Kind.Channel.
func OneChannel(key, _ string) string { return Channel(key) }

// ReenterPlain is a Kind.Reenter: lua/reenter.lua.
func ReenterPlain(t Target, count int, _ bool) lua.Call[lua.Grant] {
	return lua.Reenter(t.Key, t.Tombstone, t.Field, t.Lease, count, t.Strict)
}

// ReleasePlain is a Kind.Release: lua/release.lua.
func ReleasePlain(t Target, count int) lua.Call[lua.Release] {
	return lua.ReleaseTo(t.Buffer, t.Key, t.Channel, t.Tombstone, t.Remaining(count))
}

// ForceReleasePlain is a Kind.ForceRelease: lua/force_release.lua.
func ForceReleasePlain(t Target) lua.Call[lua.Release] {
	return lua.ForceRelease(t.Key, t.Channel, t.Latest, t.Publish, t.Strict)
}

// RenewPlain is a Kind.Renew: lua/renew.lua.
func RenewPlain(list []Renewal, lease time.Duration, strict bool) lua.Call[[]bool] {
	const longest = len("-9223372036854775808")
	keys := make([]string, len(list))
	var threads strings.Builder
	threads.Grow(len(list) * longest)
	for i, r := range list {
		keys[i] = r.Key
		if i > 0 {
			threads.WriteByte(' ')
		}
		threads.Write(strconv.AppendInt(make([]byte, 0, longest), r.Owner.Thread, 10))
	}
	return lua.Renew(keys, lua.Fields{Prefix: list[0].Owner.Client + ":", Rests: threads.String()}, lease, strict)
}

// Keep is Kind.Keep of the kinds whose waiters all listen on one channel.
func Keep(t Target, to string) lua.Call[lua.Release] {
	return lua.Keep(t.Key, t.Channel, t.Tombstone, to, t.Remaining(0))
}

// TransferPlain is a Kind.Transfer: lua/transfer.lua.
func TransferPlain(t Target, to string, _ bool) lua.Call[lua.Grant] {
	return lua.Transfer(t.Key, "", t.Tombstone, t.Field, to, t.Lease, t.Strict)
}

// AlertPlain is a Kind.Alert: lua/alert.lua.
func AlertPlain(t Target) lua.Call[lua.Release] { return lua.Alert(t.Key, t.Channel, t.Publish) }

// InspectHash is the Kind.Inspect of kinds without a key beside their hash.
func InspectHash(key string) lua.Call[lua.State] { return lua.Inspect(key, "") }

// HasFields is a Kind.Locked.
func HasFields(s lua.State) bool { return len(s.Fields) > 0 }

// OtherThanPlain is OtherKind of the plain, fair and fenced locks, whose hash has one field.
func OtherThanPlain(s lua.State) string {
	switch {
	case len(s.Fields) <= 1:
		return ""
	case s.Fields["mode"] != "":
		return "a read/write lock in mode " + s.Fields["mode"]
	default:
		return "a grouped multi-lock, or no lock"
	}
}
