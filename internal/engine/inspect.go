package engine

import (
	"context"
	"fmt"

	"github.com/redlatch/redlatch/internal/clip"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/lua"
)

// State reads a lock. A key of another type, or a lock of another kind, is fault.ErrWrongType.
func (e *Engine) State(ctx context.Context, l *Lock) (lua.State, error) {
	return e.read(ctx, l, l.Kind.Inspect(l.Key))
}

// StateWithNotes is State with the notes of the holders.
func (e *Engine) StateWithNotes(ctx context.Context, l *Lock) (lua.State, error) {
	return e.read(ctx, l, lua.InspectNotes(l.Kind.Inspect(l.Key)))
}

func (e *Engine) read(ctx context.Context, l *Lock, call lua.Call[lua.State]) (s lua.State, err error) {
	if err := l.Ready(ctx, 0); err != nil {
		return s, err
	}
	err = e.session.Retry(ctx, fault.Retryable, func(ctx context.Context) error {
		if s, err = session.Call(ctx, e.session, call); err != nil {
			return err
		}
		return e.checkKind(l, s)
	})
	return s, err
}

func (e *Engine) checkKind(l *Lock, s lua.State) error {
	if s.Type != "hash" && s.Type != "none" && !l.IsStringLock(s) {
		return fmt.Errorf("%w: the key %q holds a %s", fault.ErrWrongType, clip.Text(l.Key), s.Type)
	}
	if other := l.Kind.OtherKind(s); other != "" && e.strict() {
		return fmt.Errorf("%w: the hash %q is %s; "+fault.UseAnotherName, fault.ErrWrongType, clip.Text(l.Key), other)
	}
	return nil
}

// Known completes an owner that was read in Redis, so that it equals that of the hold (==).
func (l *Lock) Known(id ownership.Owner) ownership.Owner {
	e := l.Engine
	e.mu.Lock()
	defer e.mu.Unlock()
	if o := e.ownerStates.get(l, id.Thread); o != nil && id.Client == e.session.ID {
		id.Passes = o.passes
	}
	return id
}
