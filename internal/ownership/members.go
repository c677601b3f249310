package ownership

import (
	"context"
	"sync/atomic"
)

// MemberOwners records the owner of each member lock of a multi-lock's hold. Its zero value is
// empty.
type MemberOwners struct {
	// ownersByLock is keyed by Lock.Identity. Without this index, the re-entry of a multi-lock would
	// compare each of thousands of members with all others.
	ownersByLock       map[any][]lockAndOwner
	multiLockHoldEnded atomic.Bool
}

// AddMember records o as the owner of one member. The record applies only while o holds that lock.
func (m *MemberOwners) AddMember(lock Lock, o Owner) {
	if m.ownersByLock == nil {
		m.ownersByLock = make(map[any][]lockAndOwner)
	}
	id := lock.Identity()
	m.ownersByLock[id] = append(m.ownersByLock[id], lockAndOwner{lock, o})
}

// AddFromHoldContext adds the locks and owners that are named in the context of a member's hold. It
// skips the holds that the multi-lock's caller already had.
func (m *MemberOwners) AddFromHoldContext(hold context.Context) {
	for b := innermostBinding(hold); b != nil && !b.isDefault; b = b.parent {
		for held := range b.locksAndOwners {
			m.AddMember(held.lock, held.owner)
		}
	}
}

// ForbidReentry keeps later calls from re-entering the members through m. A multi-lock releases its
// members one by one, so some are still held for a while. Re-entering such a member would keep its
// owner alive for other calls with the same context.
func (m *MemberOwners) ForbidReentry() { m.multiLockHoldEnded.Store(true) }

// WithMemberOwners returns a child of ctx that names each member's owner for that member's lock.
// Nothing may be added to m afterwards.
func WithMemberOwners(ctx context.Context, m *MemberOwners) context.Context {
	return withBinding(ctx, ownerBinding{memberOwners: m})
}

// currentHolderOf returns the owner in m that holds the lock now. holds is false if there is none.
func (m *MemberOwners) currentHolderOf(lock Lock) (o Owner, holds bool) {
	if !m.multiLockHoldEnded.Load() {
		for _, held := range m.ownersByLock[lock.Identity()] {
			if held.holdsOverlappingLock(lock) {
				return held.owner, true
			}
		}
	}
	return o, false
}
