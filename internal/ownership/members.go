package ownership

import (
	"context"
	"sync/atomic"
)

// MemberOwners records the owner of each member lock of a multi-lock's hold. Its zero value is
// empty.
type MemberOwners struct {
	// byName indexes the members by Lock.Identity. Without the index, a re-entry would compare
	// each of thousands of members with all others.
	byName map[any][]lockOwner
	ended  atomic.Bool
}

// Add records o as the owner of one member. The record applies only while o holds that lock.
func (m *MemberOwners) Add(lock Lock, o Owner) {
	if m.byName == nil {
		m.byName = make(map[any][]lockOwner)
	}
	id := lock.Identity()
	m.byName[id] = append(m.byName[id], lockOwner{lock, o})
}

// AddFromContext adds the locks and owners that the context of a member's hold carries. It leaves
// out those from outside the multi-lock's call.
func (m *MemberOwners) AddFromContext(hold context.Context) {
	for b := bindingOf(hold); b != nil && !b.isDefault; b = b.outer {
		for held := range b.lockOwners {
			m.Add(held.lock, held.owner)
		}
	}
}

// End keeps all later calls from re-entering the members through m. The members are released one by
// one, and a RedLock does not wait for all of them. A call that re-entered one of the last members
// would keep the owner alive for other calls with the same context.
func (m *MemberOwners) End() { m.ended.Store(true) }

// WithMemberOwners is like WithHold for each member in m. Nothing may be added to m afterwards.
func WithMemberOwners(ctx context.Context, m *MemberOwners) context.Context {
	return withBinding(ctx, ownerBinding{members: m})
}

// holderOf returns the owner in m that holds the lock now. holds is false if there is none.
func (m *MemberOwners) holderOf(lock Lock) (o Owner, holds bool) {
	if !m.ended.Load() {
		for _, held := range m.byName[lock.Identity()] {
			if held.canReenter(lock) {
				return held.owner, true
			}
		}
	}
	return o, false
}
