package engine

// DropMinHold lets the release of this hold free the lock at once, whatever Terms.MinHold was. It
// is for work that has not begun. It does nothing while the owner has further holds of the lock,
// because the minimum can be theirs.
func (h *Hold) DropMinHold() {
	mu := h.lock.Engine.mu
	mu.Lock()
	defer mu.Unlock()
	if h.Why == nil && len(h.ownerState.holds) == 1 {
		h.ownerState.keepUntil = 0
	}
}
