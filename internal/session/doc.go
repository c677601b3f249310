// Package session is one open client: its servers, clock and events, the sending of scripts and
// their retries, the admission of calls, and the shutdown. It knows no locks. What the client holds
// belongs to its parts, which share the session's mutex: see [Part].
//
// Locks and permits share the code around a hold: [Resource] checks a name and uses tickets,
// [HoldReport] makes the events, and [Watchdog] times the renewals.
//
// # States
//
//	            the servers answer         Drain, Shutdown
//	Connecting ───────────────────► Open ─────────────────► Draining
//	     │                           │                         │ nothing is left, or ctx ends
//	     └───────────── Close ───────┴──────► Closed ◄─────────┘
//
// Only a client with config.Config.LazyOpen is seen in Connecting. It can go on to Draining from
// there, too. While the session drains, the [Standing] of a call decides whether it may still
// acquire anything. Closed admits no call. Work has [StopGrace] to stop, and calls under way have
// one command timeout to clean up. Then Life ends, and with it each request and each goroutine.
//
// # Requests
//
// There is one way to send for each purpose, with its timeout: [Call], [All], [Session.Commit] and
// [Session.Renew]. [Failures] says when a failed request is made again. What a lost answer means is
// the business of each Part.
//
// # Outages
//
// Each master has a goroutine that connects again when its connection has ended, and then has the
// holds checked. It, the renewals and the requests for locks report to [Outages], which logs.
package session
