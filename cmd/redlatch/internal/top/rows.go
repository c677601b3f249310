package top

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/render"
)

// MaxLocks is the largest number of locks that top shows.
const MaxLocks = 1000

// TooManyLocks is the warning that there are more than [MaxLocks] locks.
var TooManyLocks = fmt.Sprintf("there are more than %d locks, so those with waiters take priority; specify a pattern", MaxLocks)

// Order is a way to sort the locks.
type Order struct {
	Name    string
	compare func(a, b locks.Row) int
}

// Orders lists the values of --sort. The key "s" cycles through them.
var Orders = []Order{
	{"waiting", func(a, b locks.Row) int { return cmp.Compare(max(b.Queued, b.Waiting), max(a.Queued, a.Waiting)) }},
	{"rate", func(a, b locks.Row) int { return cmp.Compare(b.Rate, a.Rate) }},
	{"held", func(a, b locks.Row) int { return cmp.Compare(b.Held, a.Held) }},
	{"name", func(a, b locks.Row) int { return cmp.Compare(a.Name, b.Name) }},
}

// Sort sorts rows in place. Equal rows keep their order, which is by name.
func (o Order) Sort(rows []locks.Row) { slices.SortStableFunc(rows, o.compare) }

// Table returns a header, and the cells of each row.
func Table(rows []locks.Row) [][]string {
	table := [][]string{{"NAME", "KIND", "HOLDER", "HELD", "TTL", "RENEWED", "PER SEC", "WAITING"}}
	for _, row := range rows {
		table = append(table, cells(row))
	}
	render.AddColumn(table, "CODE", rows, func(r locks.Row) string { return render.Function(r.Oldest) })
	return table
}

func cells(r locks.Row) []string {
	state := render.State(r.Lock) // kind, holder, count, ttl, waiting
	held := "-"
	if len(r.Holders) > 0 || r.Held > 0 {
		held = locks.Short(locks.Millis(time.Duration(r.Held).Round(100 * time.Millisecond)))
		if r.Longer {
			held = ">" + held
		}
	}
	renewals, rate := strconv.Itoa(r.Renewals), strconv.FormatFloat(r.Rate, 'f', 1, 64)
	if r.Counter != nil { // top does not track individual permits
		renewals, rate = "-", "-"
	}
	return []string{printable.Text(r.Name), state[0], state[1], held, state[3], renewals, rate, state[4]}
}
