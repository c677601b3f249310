# Alerts for services that use Redlatch. Load the file with rule_files in prometheus.yml, and change
# the limits to what is usual in your service. Scrape at least once a minute.
#
# One cause has many symptoms. So some rules stay silent while an alert that explains them is
# pending or firing; they read ALERTS, and must come after that alert.
groups:
  - name: redlatch
    rules:
      - alert: RedlatchLockLost
        expr: sum by (job, instance, kind) (increase(redlatch_holds_ended_total{result="lost"}[5m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has lost a {{ $labels.kind }} lock while it was at work"
          description: >-
            Two holders may have been at work at the same time. The log has a line "a lock was lost" with the
            name of the lock, its owner and the cause.

      # The second part is for a worker that finds old tickets before its first scrape.
      - alert: RedlatchTicketSpent
        expr: >-
          sum by (job, kind) (increase(redlatch_acquisitions_total{result="spent"}[5m]) > 0
          or redlatch_acquisitions_total{result="spent"} unless redlatch_acquisitions_total{result="spent"} offset 5m) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has got tickets of {{ $labels.kind }} locks that hold nothing any more"
          description: >-
            A ticket has waited for longer than its lease, so others may have got the lock. Give Detach a longer
            lease, or run more workers. A queue that delivers a message twice also causes this.

      # Calls fail, or most calls wait long in the client, or grants take half a second on average.
      # The last part is for rare calls, and for one slow process among many.
      # A server that is far behind also falls silent at times, so some "outage" is no objection.
      - alert: RedlatchServerSlow
        expr: >-
          sum by (job) (rate(redlatch_calls_total{cause="slow server"}[2m]))
            > 0.05 * sum by (job) (rate(redlatch_calls_total[2m]))
          or (
            sum by (job) (rate(redlatch_events_total{event="held back"}[2m]))
              > 0.5 * sum by (job) (rate(redlatch_calls_total[2m]))
              and sum by (job) (rate(redlatch_wait_seconds_sum[2m])) > sum by (job) (rate(redlatch_calls_total[2m]))
            or sum by (job) (rate(redlatch_round_trip_seconds_sum{request="acquire"}[2m]))
              > 0.5 * sum by (job) (rate(redlatch_round_trip_seconds_count{request="acquire"}[2m]))
            or sum by (job) (
              sum by (job, instance) (rate(redlatch_calls_total{cause="slow server"}[5m]))
                > 0.5 * sum by (job, instance) (rate(redlatch_calls_total[5m]))
              unless sum by (job, instance) (rate(redlatch_calls_total{cause="slow server"}[2m]))
                < 0.5 * sum by (job, instance) (rate(redlatch_calls_total[2m]))
              unless on (job) redlatch_connected == 0
            )
          ) unless on (job) rate(redlatch_calls_total{cause="outage"}[2m]) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} gets its locks too late, because Redis is overloaded or slow"
          description: >-
            Redis answers, but not in time. "redlatch doctor" shows whether the server is busy or the route is slow.
            Add masters or take fewer locks, and check LoadShedding: see docs/operations.md#overload.
            If doctor finds nothing, check whether the service itself lacks processor time.

      # A renewal that fails during a failover, and then succeeds, does no harm.
      - alert: RedlatchRenewalsFail
        expr: >-
          sum by (job, instance) (increase(redlatch_renewals_total{result!="ok"}[2m])) > 0
          and (
            sum by (job, instance) (increase(redlatch_holds_ended_total{result="lost"}[2m])) > 0
            or sum by (job, instance) (increase(redlatch_renewals_total{result!="ok"}[2m] offset 3m)) > 0
          )
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't renew its locks, and will lose them"
          description: Look at the Redis server and at the way to it. "redlatch doctor" does that.

      - alert: RedlatchDisconnected
        expr: redlatch_connected == 0 unless on (job) ALERTS{alertname="RedlatchServerSlow"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} can't reach a Redis master"
          description: The log has a line "an outage goes on" with the server and the cause.

      # The calls that fail during a failover leave the first part before the alert fires. The
      # second part is for rare calls, the third for short outages that recur, and the last for a
      # release of Redlatch without redlatch_calls_total.
      - alert: RedlatchUnavailable
        expr: >-
          (
            sum by (job, instance) (increase(redlatch_calls_total{cause="outage"}[2m])) > 0
            or sum by (job, instance) (increase(redlatch_calls_total{cause="outage"}[5m]) > 0
                or redlatch_calls_total{cause="outage"} unless redlatch_calls_total offset 5m)
              unless sum by (job, instance) (increase(redlatch_calls_total{result=~"ok|taken"}[2m])) > 0
            or sum by (job, instance) (rate(redlatch_calls_total{cause="outage"}[5m]))
                > 0.05 * sum by (job, instance) (rate(redlatch_calls_total[5m]))
              and sum by (job, instance) (rate(redlatch_calls_total{cause="outage"}[5m] offset 6m)) > 0
            or sum by (job, instance) (increase(redlatch_acquisitions_total{result="unavailable"}[5m])) > 0
              unless on (job, instance) redlatch_calls_total
          )
          unless on (job) ALERTS{alertname="RedlatchServerSlow"}
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} gets no locks, because Redis does not answer or refuses"
          description: Run "redlatch doctor". The error of the calls says what the server or the network said.

      # The second part is for callers that get the lock, but too late for their work.
      - alert: RedlatchHotLock
        expr: >-
          (
            sum by (job, kind, lock) (rate(redlatch_calls_total{cause="hot lock"}[2m]))
              > 0.05 * sum by (job, kind, lock) (rate(redlatch_calls_total[2m]))
            or sum by (job) (rate(redlatch_events_total{event="cut off"}[2m]))
              > 0.05 * sum by (job) (rate(redlatch_calls_total[2m]))
          )
          unless on (job) ALERTS{alertname="RedlatchServerSlow"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} wants a lock more often than the lock can serve"
          description: >-
            The log has a line "a lock is wanted more often than it can serve" with its name, once an hour.
            Shorten the work under the lock, or split its name: see docs/which-lock.md#a-lock-that-is-wanted-too-often.

      # It counts the long waits: a quantile hides one stuck lock among many good calls.
      - alert: RedlatchLongWaits
        expr: >-
          sum by (job, kind) (increase(redlatch_wait_seconds_bucket{le="+Inf"}[5m]))
          - sum by (job, kind) (increase(redlatch_wait_seconds_bucket{le=~"10|10.0"}[5m])) > 0.5
          unless on (job) ALERTS{alertname="RedlatchServerSlow", alertstate="firing"}
          unless on (job) increase(redlatch_calls_total{cause="outage"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} waits for {{ $labels.kind }} locks for more than 10 s"
          description: A lock is stuck, work under it takes long, or too many want it. "redlatch top" shows which.

      # With Options.Group, it looks at each group by itself. The second part is for calls without a
      # cause, such as those that their callers cancel.
      - alert: RedlatchNoneAcquired
        expr: >-
          sum by (job, kind, lock) (increase(redlatch_calls_total{cause="held lock"}[5m]))
            > 0.5 * sum by (job, kind, lock) (increase(redlatch_calls_total{cause!=""}[5m]))
            unless sum by (job, kind, lock) (increase(redlatch_calls_total{result="ok"}[5m])) > 0
            unless on (job, kind, lock) ALERTS{alertname="RedlatchHotLock", alertstate="firing"}
          or sum by (job, kind, lock) (increase(redlatch_waits_total[5m])) > 0
            unless sum by (job, kind, lock) (increase(redlatch_acquisitions_total{result="ok"}[5m])) > 0
            unless on (job) ALERTS{alertname=~"Redlatch(ServerSlow|Disconnected|Unavailable|HotLock)", alertstate="firing"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} waits for {{ $labels.kind }} locks, and gets none"
          description: A lock is probably stuck. "redlatch top" shows which, and "redlatch inspect" who holds it.

      # A wait is in the histogram only after its end. Leave out jobs that wait on purpose, such as
      # those with a leader. The parentheses leave out waiters that finished calls explain: requests
      # in flight, and calls that take turns within the process, which need no message.
      - alert: RedlatchStuckWaiters
        expr: >-
          sum by (job, instance) (redlatch_waiters) > 0
          unless sum by (job, instance) (increase(redlatch_events_total{event=~"woken|handed off"}[2m])) > 0
          unless (
            sum by (job, instance) (redlatch_waiters) < 2 * sum by (job, instance) (rate(redlatch_wait_seconds_sum[2m]))
            and (sum by (job, instance) (redlatch_channels) == 0 or sum by (job, instance) (rate(redlatch_waits_total[2m])) > 0)
            unless sum by (job, instance) (rate(redlatch_calls_total{cause="held lock"}[2m])) > 0
          )
          unless on (job) ALERTS{alertname=~"Redlatch(ServerSlow|Disconnected|Unavailable|HotLock)", alertstate="firing"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has waited for 10 minutes without a release"
          description: A lock is probably stuck. "redlatch top" shows which, and "redlatch inspect" who holds it.

      - alert: RedlatchHeldLong
        expr: sum by (job, instance) (increase(redlatch_events_total{event="held long"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} holds a lock for longer than its LongHold"
          description: The log has a line "a lock is held for long" with the name and the owner.

      # A call that gives up can be in doubt for a moment, so a stream of such calls proves nothing.
      - alert: RedlatchInDoubt
        expr: >-
          redlatch_in_doubt > 0
          unless on (job, instance) sum by (job, instance) (rate(redlatch_calls_total{result="canceled"}[2m])
            or rate(redlatch_calls_total{cause=~"hot lock|held lock"}[2m])) > 1
          unless on (job) ALERTS{alertname="RedlatchServerSlow"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't find out what became of a request"
          description: A server does not answer. Its locks stay taken until their leases end.
