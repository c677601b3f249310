// Package lifetime has what the holds of locks and of permits have in common: when they are
// renewed or handed off, and how they end. It does no I/O, and has no mutex and no goroutine.
//
// Locks and permits also share session.Watchdog, session.Renewals and session.HoldReport. Their
// scripts, and the meaning of a reply, differ.
package lifetime
