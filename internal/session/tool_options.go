package session

import "github.com/redlatch/redlatch/internal/conn"

// toolOptions are the options of Open that only the command-line tool may set.
type toolOptions struct {
	acceptsUnsafe bool
	reload        conn.Reload
}

// openOptions is what a redlatch.Option changes: a pointer to a struct that embeds [Options]. The
// functions below reach that struct through this interface, so the root package needs no public
// name for them.
type openOptions interface{ tool() *toolOptions }

func (o *Options) tool() *toolOptions { return &o.forTool }

// AcceptUnsafe returns an option, as in AcceptUnsafe[redlatch.Option](), with which Open does not
// refuse a server because of eviction or missing rights. The tool uses this option in commands that
// start no new work under a lock: whoever holds a lock must be able to extend and release that
// lock, and doctor reports these settings itself.
func AcceptUnsafe[Option ~func(O), O openOptions]() Option {
	return func(o O) { o.tool().acceptsUnsafe = true }
}

// WithReload returns an option with which the client calls r for each new connection.
func WithReload[Option ~func(O), O openOptions](r conn.Reload) Option {
	return func(o O) { o.tool().reload = r }
}
