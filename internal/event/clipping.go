package event

import (
	"context"
	"log/slog"

	"github.com/redlatch/redlatch/internal/clip"
)

// clipping shortens the names in each line of a client's log, so no code that logs has to. It
// leaves errors alone, because a handler may inspect them; they clip their own names.
type clipping struct{ slog.Handler }

func (h clipping) Handle(ctx context.Context, r slog.Record) error {
	short := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		switch a.Key {
		case "lock", "name", "key", "channel":
			a.Value = slog.StringValue(clip.Text(a.Value.String()))
		}
		short.AddAttrs(a)
	}
	return h.Handler.Handle(ctx, short)
}

func (h clipping) WithAttrs(attrs []slog.Attr) slog.Handler {
	return clipping{h.Handler.WithAttrs(attrs)}
}

func (h clipping) WithGroup(name string) slog.Handler { return clipping{h.Handler.WithGroup(name)} }
