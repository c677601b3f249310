// Package lifetime contains the rules that the holds of locks and of semaphore permits share: when
// a hold is renewed, and how its holder learns of its release or loss. It also has the limits on a
// lock's hand-offs. The package does no I/O and owns no mutex. Its only background work is the
// timer of a MaxHold.
//
// Locks and permits also share upkeep.Watchdog, upkeep.RenewalSender and upkeep.HoldReporter. They
// do not share their scripts or the interpretation of replies.
package lifetime
