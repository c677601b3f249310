package locks

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/counter"
	"github.com/redlatch/redlatch/lua"
)

// Permit is one permit of a semaphore whose permits expire.
type Permit struct {
	ID    string `json:"id"`      // 32 hexadecimal digits, as in Java
	Lease Millis `json:"leaseMs"` // what is left of it; -1 if it never ends
	Note  string `json:"note,omitempty"`

	Member string  `json:"-"` // of the sorted set
	ends   float64 // its score
}

// never is the end of a permit without a lease, in milliseconds since the epoch.
const never = 922337203685477

// IsPermitID says whether a text is the id of a permit, as Java shows it.
func IsPermitID(text string) bool {
	id, err := hex.DecodeString(text)
	return err == nil && len(id) == lua.PermitIDLength
}

// IsPermit says whether a member of a sorted set can be a permit. Redisson before 3.17 stores the
// digits of an id, and later ones its bytes.
func IsPermit(member rueidis.ZScore) bool {
	return len(member.Member) == lua.PermitIDLength || IsPermitID(member.Member)
}

// permitOf describes a member of the sorted set. held is false if its lease is over. A score below
// 0 is a lease that has overflowed in Java, and nobody ends that.
func permitOf(member rueidis.ZScore, now time.Time) (p Permit, held bool) {
	p = Permit{ID: member.Member, Lease: NoTTL, Member: member.Member, ends: member.Score}
	if len(p.Member) == lua.PermitIDLength {
		p.ID = hex.EncodeToString([]byte(p.Member))
	}
	if p.ends < 0 || p.ends >= never {
		return p, true
	}
	p.Lease = Millis(time.UnixMilli(int64(p.ends)).Sub(now).Truncate(time.Millisecond))
	return p, p.Lease > 0
}

// heldOf returns each held permit of the members once: first those without a lease, which are the
// likely cause of trouble, and then by id, so that renewals do not change the order.
func heldOf(members []rueidis.ZScore, now time.Time) (permits []Permit) {
	for _, member := range members {
		if p, held := permitOf(member, now); held {
			permits = append(permits, p)
		}
	}
	slices.SortFunc(permits, func(a, b Permit) int {
		return cmp.Or(cmp.Compare(min(a.Lease, 0), min(b.Lease, 0)), strings.Compare(a.ID, b.ID))
	})
	return slices.CompactFunc(permits, func(a, b Permit) bool { return a.ID == b.ID })
}

// Permit looks for a held permit of a semaphore that was inspected, also among those that were not
// listed. id is one for which IsPermitID is true.
func (s *Servers) Permit(ctx context.Context, of *Details, id string) (p Permit, held bool, err error) {
	n, err := s.Master(of.Name)
	if err != nil {
		return p, false, err
	}
	bytes, _ := hex.DecodeString(id) // see above
	forms := []rueidis.ZScore{{Member: string(bytes)}, {Member: strings.ToLower(id)}}
	var queries []Query
	for i := range forms { // the score of a missing one stays 0, as if its lease was over
		queries = append(queries, IfAny(&forms[i].Score, (*rueidis.RedisMessage).AsFloat64, "ZSCORE", counter.PermitsKey(of.Name), forms[i].Member))
	}
	err = s.Ask(ctx, n, queries...)
	found := heldOf(forms, of.At)
	if err != nil || len(found) == 0 {
		return p, false, err
	}
	one := Lock{Name: of.Name, permits: found}
	err = s.Ask(ctx, n, noteQueries(&one)...)
	return found[0], err == nil, err
}

// MayBeOfRedlatch says whether the id of a permit is a random UUID, as all of Redlatch are. Java's
// are random in all bits, so one in 64 looks like that, too.
func MayBeOfRedlatch(member string) bool {
	if len(member) != lua.PermitIDLength {
		return false
	}
	id := uuid.UUID([]byte(member))
	return id.Version() == 4 && id.Variant() == uuid.RFC4122
}
