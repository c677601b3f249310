// Package lifetime has what the holds of locks and of permits have in common: when they are
// renewed, and how they end. It does no I/O, and has no mutex and no goroutine.
//
// The two watchdogs are apart on purpose. What they send, how they batch it, and what an answer
// means is most of their code, and differs.
package lifetime
