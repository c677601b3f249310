package sqltx

import (
	"runtime"
	"sync"
	"weak"
)

// sideTable keeps a value beside each *K, until the garbage collector frees the K. So clients and
// locks need no fields for SQL. A value must not refer to its K, or neither would be freed.
type sideTable[K, V any] struct{ values sync.Map } // weak.Pointer[K] → V

// attach gives owner the value, unless owner has a value already. It returns the value that owner
// has.
func (t *sideTable[K, V]) attach(owner *K, value V) V {
	key := weak.Make(owner)
	stored, existed := t.values.LoadOrStore(key, value)
	if !existed {
		runtime.AddCleanup(owner, func(key weak.Pointer[K]) { t.values.Delete(key) }, key)
	}
	return stored.(V)
}

func (t *sideTable[K, V]) load(owner *K) (value V, found bool) {
	stored, _ := t.values.Load(weak.Make(owner))
	value, found = stored.(V)
	return value, found
}
