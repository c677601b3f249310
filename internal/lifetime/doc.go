// Package lifetime has what the holds of locks and of permits have in common: when they are
// renewed or handed off, and how they end. It does no I/O, and has no mutex and no goroutine.
//
// The two watchdogs are apart on purpose: their schedules, their scripts and the meaning of an
// answer differ. They share the sending, which is session.Renewals.
package lifetime
