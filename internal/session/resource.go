package session

import (
	"context"
	"fmt"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/fault"
)

// Resource holds the name and the Redis key of a lock, a semaphore or a countdown latch, and checks
// whether a call on that name may start. The public constructors return no error, so a Resource
// stores the error for an invalid name, and every call returns that error.
type Resource struct {
	Session *Session // the client's session; nil if the resource was created without a client
	Name    string   // the name as the user gave it
	Key     string   // the Redis key: Name after the configured name mapper was applied

	validationErr           error  // the error that every call returns; nil if the resource is valid
	HashSlot                uint16 // the cluster hash slot of Key
	invalidOnlyOnCluster    bool   // true if validationErr applies only when the servers are a cluster
	warnsIfInvalidOnCluster bool   // true to log a name that works here but would be invalid on a cluster
}

// NamingOptions holds the options of NewResource, which differ between the kinds of resources.
type NamingOptions struct {
	ApplyNameMapperTwice   bool // apply the name mapper twice; see config.Config.MapReadWriteTwice
	WarnIfInvalidOnCluster bool // when not on a cluster, log the first name that a cluster would reject
}

// NewResource maps name to its Redis key and validates it. If s is nil, every call on the resource
// fails with fault.ErrClosed.
func NewResource(s *Session, name string, naming NamingOptions) Resource {
	r := Resource{Session: s, Name: name, warnsIfInvalidOnCluster: naming.WarnIfInvalidOnCluster}
	if s == nil {
		r.validationErr = fmt.Errorf("%w: it was created without a client; pass the client returned by redlatch.Open", fault.ErrClosed)
		return r
	}
	key, err := s.Config.MapName(name)
	if err == nil && naming.ApplyNameMapperTwice {
		key, err = s.Config.MapName(key)
	}
	if err != nil {
		r.validationErr = err
		return r
	}
	r.Key = key
	r.HashSlot = config.Slot(key)
	r.InvalidateOnCluster(config.SlotSafe(key))
	return r
}

// Invalidate makes every call on the resource fail with err. It does nothing if err is nil. Only
// constructors may call it, before other goroutines can see the resource.
func (r *Resource) Invalidate(err error) {
	if err != nil {
		r.Key = ""
		r.validationErr = err
		r.invalidOnlyOnCluster = false
	}
}

// InvalidateOnCluster is like Invalidate, but calls fail only if the servers turn out to be a
// cluster. It does not replace an earlier error.
func (r *Resource) InvalidateOnCluster(err error) {
	if r.validationErr == nil {
		r.validationErr = err
		r.invalidOnlyOnCluster = true
	}
}

// ValidationErr returns the error that makes the resource unusable on every topology, or nil. It
// omits an error that applies only to a cluster.
func (r *Resource) ValidationErr() error {
	if r.invalidOnlyOnCluster {
		return nil
	}
	return r.validationErr
}

// AwaitUsable waits for the client's first connection, and returns nil if the name is valid on the
// client's servers. Once the client is connected, it ignores ctx, because a release must run even
// if its context is done.
func (r *Resource) AwaitUsable(ctx context.Context, maxWait time.Duration) error {
	if err := r.ValidationErr(); err != nil {
		return err
	}
	s := r.Session
	if err := s.AwaitConnected(ctx, maxWait); err != nil {
		return err
	}
	if r.validationErr == nil {
		return nil
	}
	if s.Servers.Clustered() {
		return r.validationErr
	}
	if r.warnsIfInvalidOnCluster {
		s.clusterNameWarningOnce.Do(func() {
			s.Log.Warn("a lock's name works on this server but would not work on a cluster; other such names are not logged",
				"error", r.validationErr)
		})
	}
	return nil
}

// CaptureEventContext returns the context to attach to a call's events. It lets observers take what
// they need from ctx while the call is still running; see event.Queue.Capture.
func (r *Resource) CaptureEventContext(ctx context.Context) context.Context {
	if r.Session == nil {
		return ctx
	}
	return r.Session.Events.Capture(ctx)
}

// AwaitUsableUnlessDone is like AwaitUsable, but also fails if ctx is already done.
func (r *Resource) AwaitUsableUnlessDone(ctx context.Context, maxWait time.Duration) error {
	if r.ValidationErr() == nil && ctx.Err() != nil {
		return r.Session.ContextErr(ctx)
	}
	return r.AwaitUsable(ctx, maxWait)
}

// AwaitReadyToAcquire is like AwaitUsableUnlessDone, for an acquisition. If maxWait is 0 and the
// client is not connected yet, it waits for a single connection attempt only.
func (r *Resource) AwaitReadyToAcquire(ctx context.Context, maxWait time.Duration) error {
	if maxWait == 0 && r.ValidationErr() == nil && ctx.Err() == nil {
		if err := r.Session.AwaitOneConnectAttempt(ctx); err != nil {
			return err
		}
	}
	return r.AwaitUsableUnlessDone(ctx, maxWait)
}
