package main

// jsonHelp is the text of "redlatch help json".
const jsonHelp = `These are the fields that the commands print with --json. A field with "?" can
be absent. A name that ends in Ms has milliseconds, and -1 there means never.
"redlatch demo --help" has the fields of the demo.

ls prints one line for each lock:
  name, kind, ttlMs, server
  token?       the last token of a fenced lock; inspect has it for a free one too
  nameBase64?  the name, if it is not UTF-8
  owners       how many owners hold the lock
  holders      owner, count, writer?, ticket?, note?, notConnected?, client? with
               label and address, and a record; cut off at about 100
  oldest?      the record of the oldest holder or permit: ageMs?, process?,
               code?, leaderOrJob?. A Go holder has one from its tenth second
  partial?     only a part of a large grouped lock was read, so owners and each
               count are lower bounds
  queued       how many waiters are in the queue of a fair lock
  listening    how many other clients wait
  line?        the waiters, the next one first: clientId?, client?, kind?,
               permits?, waitedMs. The clients that use no wait list share one
               place. It has no clientId, its waitedMs is a lower bound, and
               others? says how many share it
  inLine?      the length of that list, of which line has the first 100
  lineUnread?  the list was not read; ls and top read those of 100 locks
  counter?     of a semaphore or a latch: value (the free permits, or the count
               of a latch), held, withoutLease?, unset?, and partial? if the
               user is not allowed to count all permits

top prints the fields of ls without notes at each refresh, and also:
  heldMs       the age in oldest, or else for how long top has seen the holder
  heldLonger?  the holder may have had the lock before top saw that
  renewals     how many renewals top has seen
  rate         releases per second

inspect prints the fields of ls, and also:
  slot?        the hash slot, on a cluster
  keys         name, type, ttlMs
  moreKeys?    keys lacks those of some read holds
  queue        owner, leftMs, listening, client?; the first 100 of queued.
               leftMs is the time until the waiter counts as dead, not the rest
               of its wait: a live waiter keeps renewing it
  permits?     id, leaseMs, note? and a record; at most 100 of counter.held
  channels     name, subscribers
  hints        text, purpose?, command?
  stringLock?  redsync or redislock; kind is "no lock" then

watch prints one line for each event; "redlatch watch --help" lists the events:
  at, event, owner? or permit?, count?, ttlMs?, client?, note?, value?, text?,
  and partial? if value or count is a lower bound

doctor prints one line for each finding:
  level (ok, warning or error), server?, text, advice?, command?, acl?
With --lock, the last line also has:
  result         "same", "not seen" or "different"
  key, database  what a Go service would lock
  seen           key, database, by, owner?, protocol?, counter?

run prints its messages on stderr:
  at, lock?, text, and exitCode? in the last line

These commands print one object:
  unlock     name, freed, permit?, hints?, and from before the change holders,
             owners? and partial?
  fair drop  name, owner, dropped
  acquire    ticket, name, kind, leaseMs, token?
  extend     name, kind, extended, leaseMs (as asked for), ttlMs? (what is left)
  release    name, kind, freed`
