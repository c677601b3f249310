package lua

// PermitFree frees one permit of any client, by the id that Redis has: PermitIDLength bytes, or the
// 32 digits of Redisson before 3.17. It can be repeated.
func PermitFree(k CounterKeys, id, publish string) Call[Grant] {
	if len(id) == 2*PermitIDLength {
		id = "=" + id // else it would be two ids; see the fragment permit_ids
	}
	return PermitsRelease(k, id, 0, publish)
}
