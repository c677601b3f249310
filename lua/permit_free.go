package lua

// PermitFree builds the idempotent call that releases one permit, whichever client holds it. id is
// the stored id: PermitIDLength bytes, or 32 hex digits from Redisson before 3.17. Grant.Acquired
// is true on success, and false if the permit was not held, or there is no counter. The call fails
// if a key holds other data.
func PermitFree(k CounterKeys, id, publish string) Call[Grant] {
	if len(id) == 2*PermitIDLength {
		// Without this marker byte, permits/fragments/permit_ids.lua would split the id in two.
		id = "=" + id
	}
	return PermitsRelease(k, id, 0, publish)
}
