# Alerts for services that use Redlatch. Load the file with rule_files in prometheus.yml, and change
# the limits to what is usual in your service. Scrape at least once a minute.
#
# Each rule states one symptom, so one cause can fire several alerts. docs/monitoring.md shows an
# inhibition for Alertmanager. Rules that share a name differ in the label "symptom".
#
# The rules keep your labels, such as "namespace". Rules about a lock add up the processes of a
# service. If further labels differ between your processes, add them beside "instance, pod".
#
# RedlatchLongWaits, RedlatchNoneAcquired and RedlatchStuckWaiters suggest a stuck lock after about
# 10 minutes. They ignore timeouts at latches and at a semaphore.New, which have no holder. They can
# mistake a contended fair, spin or grouped lock for a stuck one.
groups:
  - name: redlatch
    rules:
      # increase() misses a counter whose first sample is above 0. So this rule and the next two
      # also compare the counter with its earlier value. last_over_time() bridges failed scrapes.
      # This rule can still miss a loss shortly before or after a process restarts.
      - alert: RedlatchLockLost
        expr: >-
          increase(redlatch_holds_ended_total{result="lost"}[5m]) > 0
          or max_over_time(redlatch_holds_ended_total{result="lost"}[5m]) > 0
            unless max_over_time(redlatch_holds_ended_total{result="lost"}[5m])
              == last_over_time(redlatch_holds_ended_total{result="lost"}[10m] offset 5m)
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} lost a {{ $labels.kind }} lock while using it"
          description: >-
            Two holders may have been working at the same time. The log line "a lock was lost" gives the
            lock's name, its owner and the cause.

      - alert: RedlatchTicketSpent
        expr: >-
          increase(redlatch_acquisitions_total{result="spent"}[5m]) > 0
          or max_over_time(redlatch_acquisitions_total{result="spent"}[5m]) > 0
            unless max_over_time(redlatch_acquisitions_total{result="spent"}[5m])
              == last_over_time(redlatch_acquisitions_total{result="spent"}[10m] offset 5m)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} received spent tickets for {{ $labels.kind }} locks"
          description: >-
            A ticket waited longer than its lease, so others may have acquired the lock. Give Detach a longer
            lease, or run more workers. A queue that delivers a message twice also causes this.

      - alert: RedlatchHeldLong
        expr: >-
          increase(redlatch_events_total{event="held long"}[10m]) > 0
          or max_over_time(redlatch_events_total{event="held long"}[10m]) > 0
            unless max_over_time(redlatch_events_total{event="held long"}[10m])
              == last_over_time(redlatch_events_total{event="held long"}[10m] offset 10m)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has held a lock for longer than its LongHold"
          description: The log line "a lock has been held for a long time" gives the lock's name, its owner and the code that took it.

      # Over 5 % of the calls time out, or all calls of a process that rarely calls.
      - alert: RedlatchServerSlow
        expr: >-
          sum without (kind, lock, result, cause) (rate(redlatch_calls_total{cause="slow server"}[2m]))
            > 0.05 * sum without (kind, lock, result, cause) (rate(redlatch_calls_total[2m]))
          or sum without (kind, lock, result, cause) (rate(redlatch_calls_total{cause="slow server"}[5m])) > 0
            unless sum without (kind, lock, result, cause) (rate(redlatch_calls_total{cause!="slow server"}[5m])) > 0
        for: 3m
        labels: {severity: critical, symptom: timeouts}
        annotations:
          summary: "Calls from {{ $labels.instance }} are timing out because Redis is overloaded or slow"
          description: >-
            Redis is responding, but not in time. "redlatch doctor" shows whether the server is busy or the network is slow.
            Add masters or take fewer locks, and check LoadShedding: see docs/operations.md#overload.
            If doctor finds nothing, check whether the service itself is short of CPU.

      # Calls without a deadline never time out, so the rule above can't see them. The last line
      # leaves out a server that answers no call at all, which is an outage.
      - alert: RedlatchServerSlow
        expr: >-
          sum without (event) (rate(redlatch_events_total{event="held back"}[2m]))
            / sum without (kind, lock, result, cause) (rate(redlatch_calls_total[2m])) > 0.5
          and sum without (kind, lock) (rate(redlatch_wait_seconds_sum[2m]))
            / sum without (kind, lock, result, cause) (rate(redlatch_calls_total{cause!="outage"}[2m]) > 0) > 1
        for: 3m
        labels: {severity: critical, symptom: throttling}
        annotations:
          summary: "{{ $labels.instance }} is throttling most calls, and calls take over 1 s on average"
          description: "Add masters or take fewer locks, and check LoadShedding: see docs/operations.md#overload."

      - alert: RedlatchServerSlow
        expr: >-
          rate(redlatch_round_trip_seconds_sum{request="acquire"}[2m])
            / rate(redlatch_round_trip_seconds_count{request="acquire"}[2m]) > 0.5
        for: 3m
        labels: {severity: critical, symptom: latency}
        annotations:
          summary: "Redis takes over 0.5 s on average to respond to {{ $labels.instance }}"
          description: Run "redlatch doctor", which shows whether the server is busy or the network is slow.

      - alert: RedlatchDisconnected
        expr: redlatch_connected == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot reach a Redis master"
          description: The log line "an outage goes on" gives the server and the cause.

      - alert: RedlatchReplicasUnchecked
        expr: redlatch_unchecked_masters > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot check the replicas of a Redis master, so a failover can lose locks"
          description: Run "redlatch doctor" as the service's Redis user. It names the cause and the remedy.

      # A client notices the replica's return with its next lock at that master, so the alert of an
      # idle service can outlast its cause. A client that opens after a failover may not know that
      # there was a replica, so a restart can end the alert too early.
      - alert: RedlatchReplicaMissing
        expr: redlatch_unprotected_masters > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is acquiring locks from a Redis master without a replica, so losing that master loses locks"
          description: Repair the replica, or add one. The log line "locks are granted without a replica" names the master.

      - alert: RedlatchServerEvicts
        expr: redlatch_evicting_masters > 0
        labels: {severity: warning}
        annotations:
          summary: "A Redis master of {{ $labels.instance }} deletes held locks when its memory is full"
          description: Set maxmemory-policy to noeviction. Until then, a lock can have two owners, and new clients will reject the server.

      # Calls keep failing for longer than a failover takes, or a call has failed and no later call
      # has got an answer.
      - alert: RedlatchUnavailable
        expr: >-
          sum without (kind, lock, result, cause) (rate(redlatch_calls_total{cause="outage"}[2m])) > 0
          or sum without (kind, lock, result, cause) (redlatch_calls_total{cause="outage"} > 0
              unless redlatch_calls_total == last_over_time(redlatch_calls_total{cause="outage"}[10m] offset 5m))
            unless sum without (kind, lock, result, cause) (rate(redlatch_calls_total{result=~"ok|taken"}[2m])) > 0
        for: 3m
        labels: {severity: critical, symptom: outage}
        annotations:
          summary: "{{ $labels.instance }} cannot acquire locks because Redis is not responding or is refusing requests"
          description: Run "redlatch doctor". The errors that the calls return include the server or network error.

      # A server that keeps crashing can be back each time before the rule above fires.
      - alert: RedlatchUnavailable
        expr: >-
          sum without (kind, lock, result, cause) (rate(redlatch_calls_total{cause="outage"}[5m]))
            > 0.05 * sum without (kind, lock, result, cause) (rate(redlatch_calls_total[5m]))
        for: 10m
        labels: {severity: critical, symptom: error rate}
        annotations:
          summary: "Redis outages keep causing failures in over 5% of the calls from {{ $labels.instance }}"
          description: For each outage, the log line "an outage has begun" gives the server and the cause.

      # Renewals that fail during a failover leave the range before the alert fires.
      - alert: RedlatchRenewalsFail
        expr: sum without (result) (rate(redlatch_renewals_total{result!="ok"}[2m])) > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps failing to renew its locks"
          description: Run "redlatch doctor", which checks the Redis server and the network.

      # A call that gives up can be in doubt for a moment, so a stream of such calls proves nothing.
      - alert: RedlatchInDoubt
        expr: >-
          redlatch_in_doubt > 0
          unless sum without (kind, lock, result, cause) (rate(redlatch_calls_total{result="canceled"}[2m])
            or rate(redlatch_calls_total{cause=~"hot lock|held lock"}[2m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot determine the outcome of a request"
          description: A server is not responding. Its locks remain held until their leases expire.

      # Over 5 % of the calls get their turn too late: for the lock, or for the work under the lock.
      # The calls must reach a deadline or WithWait. If callers hang up first, at most the log warns.
      - alert: RedlatchHotLock
        expr: >-
          sum without (instance, pod, result, cause) (rate(redlatch_calls_total{cause="hot lock"}[2m]))
            > 0.05 * sum without (instance, pod, result, cause) (rate(redlatch_calls_total[2m]))
          or sum without (instance, pod, event) (rate(redlatch_events_total{event="cut off"}[2m]))
            > 0.05 * sum without (instance, pod, kind, lock, result, cause) (rate(redlatch_calls_total[2m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} requests a lock faster than the lock can be granted"
          description: >-
            The log line "a lock is overloaded" names the lock once an hour.
            Shorten the work under the lock, or split it into several locks: see docs/busy-locks.md.

      # Over 5 % of the calls time out without seeing a release, or no call succeeds at all. A bare
      # semaphore and a countdown latch have no holder that could be stuck. A process that finds a
      # cache's value after a release needs no lock, so that counts as a success too.
      - alert: RedlatchNoneAcquired
        expr: >-
          sum without (instance, pod, result, cause) (rate(redlatch_calls_total{cause="held lock", kind!~"semaphore|countdown"}[5m]))
            > 0.05 * sum without (instance, pod, result, cause) (rate(redlatch_calls_total[5m]))
          or sum without (instance, pod) (rate(redlatch_waits_total{kind!~"semaphore|countdown"}[5m])) > 0
            unless sum without (instance, pod, result) (rate(redlatch_acquisitions_total{result="ok"}[5m])) > 0
            unless sum without (instance, pod, result, cause) (rate(redlatch_calls_total{cause="value found"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} keeps waiting for a {{ $labels.kind }} lock without getting it"
          description: >-
            A lock is probably stuck. "redlatch top" shows which one, and "redlatch inspect" shows who holds it.
            Calls that are expected to fail, such as duplicates, don't count if they use WithWait(0).

      # The rule counts the long waits, because a quantile hides one stuck lock among many calls.
      - alert: RedlatchLongWaits
        expr: >-
          sum without (instance, pod, le) (increase(redlatch_wait_seconds_bucket{le="+Inf", kind!~"semaphore|countdown"}[5m]))
            - sum without (instance, pod, le) (increase(redlatch_wait_seconds_bucket{le=~"10|10.0"}[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} is waiting for {{ $labels.kind }} locks for more than 10 s"
          description: A lock is stuck, the work under it is slow, or too many callers want it. "redlatch top" shows which.

      # A wait that never ends is in no histogram. It shows as more waiters than the finished calls
      # explain, or as a subscription that stays while no new wait begins.
      - alert: RedlatchStuckWaiters
        expr: >-
          redlatch_waiters > 0
          and (redlatch_waiters > 2 * sum without (kind, lock) (rate(redlatch_wait_seconds_sum[2m]))
            or redlatch_channels > 0 unless sum without (kind, lock) (rate(redlatch_waits_total[2m])) > 0)
          unless sum without (event) (rate(redlatch_events_total{event=~"woken|handed off"}[2m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has waited for 10 minutes without a release"
          description: >-
            A lock is probably stuck. "redlatch top" shows which one, and "redlatch inspect" shows who holds it.
            For calls that wait on purpose, such as a leader's standby, see docs/monitoring.md#alerts.
