package main

// jsonHelp is the text of "redlatch help json".
const jsonHelp = `These are the fields that the commands print with --json. Fields marked "?" may
be absent. Fields ending in Ms are in milliseconds, and -1 means never.
See "redlatch demo --help" for the demo's fields.

ls prints one line for each lock:
  name, kind, ttlMs, server
  token?       a fenced lock's latest token; inspect shows it even if it is free
  nameBase64?  the name, if it is not UTF-8
  owners       how many owners hold the lock
  holders      owner, count, writer?, ticket?, note?, notConnected?, client? with
               label and address, and a record; truncated at about 100
  oldest?      the record of the oldest holder or permit: ageMs?, process?,
               code?, leaderOrJob?. A Go holder stores one within ten seconds
  partial?     only part of a large grouped lock was read, so owners and each
               count are lower bounds
  queued       how many waiters are in a fair lock's queue
  listening    how many clients are waiting outside a fair lock's queue
  line?        the wait list, next waiter first: clientId?, client?, kind?,
               permits?, waitedMs. Clients that do not use the wait list share
               one entry. It has no clientId, its waitedMs is a lower bound, and
               others? is the number of clients that share it
  inLine?      the length of the wait list; line contains the first 100 entries
  lineUnread?  the wait list was not read; ls and top read it for only 100 locks
  counter?     for a semaphore or latch: value (the free permits, or the latch's
               count), held, withoutLease?, unset?, and partial? if the user
               lacks permission to count all permits

At each refresh, top prints the same fields as ls, without notes, plus:
  heldMs       the age in oldest, or else how long top has seen the holder
  heldLonger?  the holder may have held the lock before top first saw it
  renewals     how many renewals top has seen
  rate         releases per second

inspect prints the same fields as ls, plus:
  slot?        the hash slot, on a cluster
  keys         name, type, ttlMs
  moreKeys?    the keys of some read holds are omitted from keys
  queue        owner, leftMs, listening, client?; the first 100 queued waiters.
               leftMs is the time until the waiter is considered dead, not its
               remaining wait: a live waiter keeps renewing it
  permits?     id, leaseMs, note? and a record; at most 100 of counter.held
  channels     name, subscribers
  hints        text, purpose?, command?
  stringLock?  redsync or redislock; in that case, kind is "no lock"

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
  unlock     name, freed, permit?, hints?, and the previous values of holders,
             owners? and partial?
  fair drop  name, owner, dropped
  acquire    ticket, name, kind, leaseMs, token?
  extend     name, kind, extended, leaseMs (requested), ttlMs? (remaining)
  release    name, kind, freed`
