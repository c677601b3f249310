package topology

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/reply"
)

// An ACL rule that lists Redisson's prefixes may lack luacall.FairKeys.Alive, which came with
// Redisson 4.9. A server refuses a whole script for one denied key, before it runs anything. So the
// client sends such a call again without the key, and omits the key from then on. Meanwhile it
// probes the key that was denied, until the right is granted.
//
// The probes keep to that one key, because the rights may differ between names or servers. A client
// that switched with each success would renew its waiters' deadlines only now and then, and so cost
// those waiters their places.

// aliveProbePause is the time between two probes. Redis counts equal refusals within a minute in
// one item of ACL LOG, so the probes of a client add no items.
const aliveProbePause = 45 * time.Second

// allowedKeys returns the keys with which to send call.
func allowedKeys[T any](t *Topology, call *luacall.Call[T]) []string {
	if !t.aliveDenied.Load() {
		return call.Keys
	}
	keys, _ := luacall.WithoutAliveKey(call.Script, call.Keys)
	return keys
}

// resendWithoutAliveKey runs resend if the ACL may have refused call for the key of the renewed
// deadlines. result is the outcome of call. The function returns the outcome that counts.
func resendWithoutAliveKey[T any](
	t *Topology, call luacall.Call[T], result luacall.Result[T], resend func(luacall.Call[T]) (T, error),
) luacall.Result[T] {
	if result.Err == nil || !reply.FromError(result.Err).KeyForbidden() {
		return result
	}
	keys, alive := luacall.WithoutAliveKey(call.Script, call.Keys)
	if alive == "" {
		return result
	}
	call.Keys = keys
	result.Value, result.Err = resend(call)
	if result.Err == nil {
		t.noteAliveKeyDenied(alive)
	}
	return result
}

// noteAliveKeyDenied makes the client omit the keys of renewed deadlines until key is allowed.
func (t *Topology) noteAliveKeyDenied(key string) {
	if !t.aliveDenied.CompareAndSwap(false, true) {
		return
	}
	t.log.Warn("the user's ACL forbids a key of the fair lock, so waiters can lose their place and Redisson 4.9 cannot acquire fair locks; "+
		"add ~"+config.AlivePrefix+":* to the rule, or ~"+config.AlivePrefix+":{app:* for a tenant with the prefix app:", "key", key)
	t.routingMu.Lock() // see Close
	defer t.routingMu.Unlock()
	if t.life.Err() == nil {
		t.work.Go(func() { t.probeAliveKey(key) })
	}
}

// probeAliveKey returns when the user may use key, or the client closes.
func (t *Topology) probeAliveKey(key string) {
	for conn.Sleep(t.life, aliveProbePause) {
		ctx, cancel := context.WithTimeout(t.life, t.cfg.Timeout)
		_, err := Run(ctx, t, luacall.ProbeAliveKey(key))
		cancel()
		if err == nil {
			t.aliveDenied.Store(false)
			t.log.Info("the user's ACL now allows all keys of the fair lock", "key", key)
			return
		}
	}
}
