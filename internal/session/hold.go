package session

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/internal/clip"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/ownership"
)

// HoldReport has the facts that the events of a hold show, and reports these events. The holds of
// locks and of permits embed it. Times are those of Session.Now.
type HoldReport struct {
	Caller context.Context // of the acquisition, and the parent of the work's context
	Since  clock.Instant   // when the hold began

	// Guarded by the session's mutex, once the hold is live.

	Lease    time.Duration // the last lease that the server has confirmed
	LeaseSet clock.Instant // when the request for that lease was sent
	heldLong bool          // event.HeldLong was reported
}

// Hold names the hold of a HoldReport. The report has no copy of the name and the owner, because a
// client can have a million holds.
type Hold interface {
	// Resource returns the lock or the semaphore, and its kind as events name it.
	Resource() (r *Resource, kind string)
	Owner() ownership.Owner
}

func sessionOf(h Hold) *Session {
	r, _ := h.Resource()
	return r.Session
}

// LeaseEnd is when the last lease ends. The hold's validity ends earlier.
func (r *HoldReport) LeaseEnd() clock.Instant { return r.LeaseSet.Add(r.Lease) }

// Event makes an event of the hold.
func (r *HoldReport) Event(h Hold, k event.Kind, took time.Duration, err error) event.Event {
	resource, kind := h.Resource()
	return event.Event{Kind: k, Context: r.Caller, Lock: resource.Name, LockKind: kind, Owner: h.Owner(), Took: took, Err: err}
}

// Live describes the hold for Session.Holds.
func (r *HoldReport) Live(h Hold, token int64, validUntil clock.Instant) Live {
	resource, kind := h.Resource()
	s := resource.Session
	return Live{Kind: kind, Name: resource.Name, Owner: h.Owner(), Token: token, Since: s.WallTime(r.Since), ValidUntil: s.WallTime(validUntil)}
}

// ReportRelease reports the result of an Unlock or a Detach that began with a live hold. passedOn
// says that a waiter got the lock without a request. The caller must not hold the mutex.
func (r *HoldReport) ReportRelease(h Hold, began clock.Instant, passedOn bool, err error) {
	s := sessionOf(h)
	if err == nil && !s.Events.Wants(event.Released) {
		return
	}
	released := r.Event(h, event.Released, began.Sub(r.Since), err)
	if !passedOn {
		released.RoundTrip = s.Now().Sub(began)
	}
	if released.IsLoss() {
		r.reportWithLease(h, &released)
	} else {
		s.Events.Report(released)
	}
}

// ReportLoss reports a hold that has ended before its release. The caller must not hold the mutex.
func (r *HoldReport) ReportLoss(h Hold, cause error) {
	loss := r.Event(h, event.Lost, sessionOf(h).Now().Sub(r.Since), cause)
	r.reportWithLease(h, &loss)
}

// reportWithLease adds the last lease to the event of a loss, and counts the loss for an outage.
func (r *HoldReport) reportWithLease(h Hold, loss *event.Event) {
	resource, _ := h.Resource()
	s := resource.Session
	s.Mu.Lock()
	loss.Lease, loss.Renewed = r.Lease, s.WallTime(r.LeaseSet)
	s.Mu.Unlock()
	s.Outages.Ended(resource.Key, loss.Err)
	s.Events.Report(*loss)
}

// ReportRenewal reports a renewal, which has failed unless err is nil.
func (r *HoldReport) ReportRenewal(h Hold, roundTrip time.Duration, err error) {
	k := event.Renewed
	if err != nil {
		k = event.RenewalFailed
	}
	if s := sessionOf(h); s.Events.Wants(k) {
		renewal := r.Event(h, k, 0, err)
		renewal.Context, renewal.RoundTrip = context.Background(), roundTrip
		s.Events.Report(renewal)
	}
}

// ReportAgeLocked reports once that the hold has become older than the config's LongHold.
func (r *HoldReport) ReportAgeLocked(h Hold, now clock.Instant) {
	s := sessionOf(h)
	if age, long := now.Sub(r.Since), s.Config.LongHold; long > 0 && age >= long && !r.heldLong {
		r.heldLong = true
		s.Events.Report(r.Event(h, event.HeldLong, age, nil))
	}
}

// ReportForgotten follows the renewal of a hold. It logs once that the program can't release the
// hold any more. The lock stays, because its work may still run.
func (r *HoldReport) ReportForgotten(h Hold, links *lifetime.Links, now clock.Instant) {
	s := sessionOf(h)
	if !s.Events.Logs() {
		return
	}
	if name, forgotten := links.Forgotten(); forgotten {
		s.Events.WarnOfMany("more holds were forgotten",
			"a hold was forgotten: the program has dropped it without Unlock, and the client goes on renewing the lock; "+
				"use redlatch.Run, or defer Unlock",
			"lock", clip.Text(name), "owner", h.Owner(), "held", now.Sub(r.Since))
	}
}
