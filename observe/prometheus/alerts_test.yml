# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    name: the first loss raises an alert
    input_series:
      - series: 'redlatch_holds_ended_total{job="shop", instance="a", kind="plain", result="lost"}'
        values: 0 0 0 1 1 1
    alert_rule_test:
      - {eval_time: 2m, alertname: RedlatchLockLost}
      - eval_time: 4m
        alertname: RedlatchLockLost
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, instance: a, kind: plain, result: lost}
            exp_annotations:
              summary: a lost a plain lock while using it
              description: >-
                Two holders may have been working at the same time. The log line "a lock was lost" gives the
                lock's name, its owner and the cause.

  - interval: 1m
    name: a service that runs well raises none
    input_series:
      - series: 'redlatch_holds_ended_total{job="shop", instance="a", kind="plain", result="lost"}'
        values: 0x30
      - series: 'redlatch_holds_ended_total{job="shop", instance="a", kind="plain", result="ok"}'
        values: 0+60x30
      - series: 'redlatch_renewals_total{job="shop", instance="a", result="ok"}'
        values: 0+6x30
      - series: 'redlatch_acquisitions_total{job="shop", instance="a", kind="plain", result="ok"}'
        values: 0+60x30
      - series: 'redlatch_in_doubt{job="shop", instance="a"}'
        values: 0 0 1 0x30
      - series: 'redlatch_wait_seconds_bucket{job="shop", kind="plain", le="10.0"}'
        values: 0+60x30
      - series: 'redlatch_wait_seconds_bucket{job="shop", kind="plain", le="+Inf"}'
        values: 0+60x30
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 30m}

  - interval: 1m
    name: failed renewals, refused calls, long waits, long holds and doubts raise an alert
    input_series:
      - series: 'redlatch_renewals_total{job="shop", instance="a", result="unavailable"}'
        values: 0+3x30
      - series: 'redlatch_calls_total{job="cart", instance="b", kind="plain", result="unavailable", cause="outage"}'
        values: 0+3x30
      - series: 'redlatch_in_doubt{job="shop", instance="a"}'
        values: 1x30
      - series: 'redlatch_events_total{job="shop", instance="a", event="held long"}'
        values: 0x25 1x5
      - series: 'redlatch_wait_seconds_bucket{job="shop", kind="plain", le="10"}'
        values: 0x30
      - series: 'redlatch_wait_seconds_bucket{job="shop", kind="plain", le="30"}'
        values: 0+60x30
      - series: 'redlatch_wait_seconds_bucket{job="shop", kind="plain", le="+Inf"}'
        values: 0+60x30
    promql_expr_test:
      - expr: 'group by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="RedlatchRenewalsFail"}', value: 1}
          - {labels: '{alertname="RedlatchUnavailable"}', value: 1}
          - {labels: '{alertname="RedlatchLongWaits"}', value: 1}
          - {labels: '{alertname="RedlatchHeldLong"}', value: 1}
          - {labels: '{alertname="RedlatchInDoubt"}', value: 1}

  - interval: 1m
    name: a spent ticket raises an alert for a while, also the first one of a process
    input_series:
      - series: 'redlatch_acquisitions_total{job="shop", instance="a", kind="plain", result="spent"}'
        values: _x4 3x14 4x20
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 3m}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples: [{labels: '{alertname="RedlatchTicketSpent"}', value: 1}]
      - {expr: 'count(ALERTS)', eval_time: 15m}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 21m
        exp_samples: [{labels: '{alertname="RedlatchTicketSpent"}', value: 1}]
      - {expr: 'count(ALERTS)', eval_time: 30m}

  - interval: 1m
    name: a master that stays away raises an alert, and a short outage does not
    input_series:
      - series: 'redlatch_connected{job="shop", instance="a"}'
        values: 1 0 1 0 0 1
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 1m}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: [{labels: '{alertname="RedlatchDisconnected"}', value: 1}]
      - {expr: 'count(ALERTS)', eval_time: 5m}

  - interval: 1m
    name: a master that keeps refusing the check of replicas raises an alert
    input_series:
      - {series: 'redlatch_unchecked_masters{job="shop", instance="a"}', values: 0 1 0 2 2 0}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 1m}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: [{labels: '{alertname="RedlatchReplicasUnchecked"}', value: 1}]
      - {expr: 'count(ALERTS)', eval_time: 5m}

  - interval: 1m
    name: a master that stays without its replica raises an alert until the replica is back
    input_series:
      - {series: 'redlatch_unprotected_masters{job="shop", instance="a"}', values: 0 1 0 1 2 0}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 1m}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 3m}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: [{labels: '{alertname="RedlatchReplicaMissing"}', value: 1}]
      - {expr: 'count(ALERTS)', eval_time: 5m}

  - interval: 1m
    name: a master that has begun to evict raises an alert until it stops
    input_series:
      - {series: 'redlatch_evicting_masters{job="shop", instance="a"}', values: 0 0 1 2 0}
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 1m}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples: [{labels: '{alertname="RedlatchServerEvicts"}', value: 1}]
      - {expr: 'count(ALERTS)', eval_time: 4m}

  - interval: 1m
    name: calls that take turns without any message are not stuck
    input_series:
      - {series: 'redlatch_waiters{job="shop", instance="a"}', values: 2x20}
      - {series: 'redlatch_channels{job="shop", instance="a"}', values: 2x20}
      - {series: 'redlatch_waits_total{job="shop", instance="a", kind="plain"}', values: 0+30x20}
      - {series: 'redlatch_wait_seconds_sum{job="shop", instance="a", kind="plain"}', values: 0+120x20}
      - {series: 'redlatch_acquisitions_total{job="shop", instance="a", kind="plain", result="ok"}', values: 0+30x20}
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 20m}

  - interval: 1m
    name: the healthy processes of a job do not hide a process with a slow route
    input_series:
      - {series: 'redlatch_calls_total{job="shop", instance="a", result="unavailable", cause="slow server"}', values: 0+60x10}
      - {series: 'redlatch_acquisitions_total{job="shop", instance="a", result="unavailable"}', values: 0+60x10}
      - {series: 'redlatch_calls_total{job="shop", instance="b", result="ok"}', values: 0+1800x20}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples: [{labels: '{alertname="RedlatchServerSlow"}', value: 1}]
      - {expr: 'count(ALERTS)', eval_time: 20m}

  - interval: 1m
    name: a server that keeps crashing raises an alert, and a series of short failovers does not
    input_series:
      - {series: 'redlatch_calls_total{job="crashes", instance="a", cause="outage"}', values: 0 40x3 80x3 120x3 160x3}
      - {series: 'redlatch_acquisitions_total{job="crashes", instance="a", result="unavailable"}', values: 0 40x3 80x3 120x3 160x3}
      - {series: 'redlatch_calls_total{job="crashes", instance="a", result="ok"}', values: 0+50x16}
      - {series: 'redlatch_calls_total{job="failovers", instance="a", cause="outage"}', values: 0 5x3 10x3 15x3 20x3}
      - {series: 'redlatch_calls_total{job="failovers", instance="a", result="ok"}', values: 0+59x16}
    promql_expr_test:
      - expr: 'count by (alertname, job) (count_over_time(ALERTS{alertstate="firing"}[1h]))'
        eval_time: 16m
        exp_samples: [{labels: '{alertname="RedlatchUnavailable", job="crashes"}', value: 1}]

  - interval: 1m
    name: a slow server is named also by a service that calls once in four minutes
    input_series:
      - {series: 'redlatch_calls_total{job="shop", instance="a", kind="plain", cause="slow server"}', values: 0 1x3 2x3 3x3 4x3}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 16m
        exp_samples: [{labels: '{alertname="RedlatchServerSlow"}', value: 1}]

  - interval: 1m
    name: a counter's first event raises an alert, and an old event after failed scrapes does not
    input_series:
      - {series: 'redlatch_holds_ended_total{job="exits", result="lost"}', values: _x20 1 stale}
      - {series: 'redlatch_holds_ended_total{job="restarts", result="lost"}', values: 0x12 stale _x6 1x20}
      - {series: 'redlatch_holds_ended_total{job="again", result="lost"}', values: 1x19 2x20}
      - {series: 'redlatch_events_total{job="starts", event="held long"}', values: _x20 1x20}
      - {series: 'redlatch_calls_total{job="starts", cause="outage"}', values: _x20 1x20}
      - {series: 'redlatch_holds_ended_total{job="gap", result="lost"}', values: 1x12 stale _x6 1x20}
      - {series: 'redlatch_acquisitions_total{job="gap", result="spent"}', values: 1x12 stale _x6 1x20}
      - {series: 'redlatch_events_total{job="gap", event="held long"}', values: 1x12 stale _x6 1x20}
      - {series: 'redlatch_calls_total{job="gap", cause="outage"}', values: 1x12 stale _x6 1x20}
    promql_expr_test:
      - expr: 'count by (alertname, job) (ALERTS{alertstate="firing"})'
        eval_time: 23m
        exp_samples:
          - {labels: '{alertname="RedlatchLockLost", job="exits"}', value: 1}
          - {labels: '{alertname="RedlatchLockLost", job="restarts"}', value: 1}
          - {labels: '{alertname="RedlatchLockLost", job="again"}', value: 1}
          - {labels: '{alertname="RedlatchHeldLong", job="starts"}', value: 1}
          - {labels: '{alertname="RedlatchUnavailable", job="starts"}', value: 1}
      - {expr: 'count(ALERTS)', eval_time: 35m}

  - interval: 1m
    name: a slow staging system does not hide an outage of the same job in production
    input_series:
      - {series: 'redlatch_round_trip_seconds_sum{namespace="staging", job="shop", request="acquire"}', values: 0+60x6}
      - {series: 'redlatch_round_trip_seconds_count{namespace="staging", job="shop", request="acquire"}', values: 0+60x6}
      - {series: 'redlatch_calls_total{namespace="staging", job="shop", cause="slow server"}', values: 0+60x6}
      - {series: 'redlatch_calls_total{namespace="production", job="shop", cause="outage"}', values: 0+60x6}
      - {series: 'redlatch_renewals_total{namespace="production", job="shop", result="unavailable"}', values: 0+6x6}
      - {series: 'redlatch_connected{namespace="production", job="shop"}', values: 0x6}
    promql_expr_test:
      - expr: 'count by (alertname, namespace) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="RedlatchServerSlow", namespace="staging"}', value: 2}
          - {labels: '{alertname="RedlatchUnavailable", namespace="production"}', value: 1}
          - {labels: '{alertname="RedlatchRenewalsFail", namespace="production"}', value: 1}
          - {labels: '{alertname="RedlatchDisconnected", namespace="production"}', value: 1}

  - interval: 1m
    name: pods that each rarely call a stuck lock raise one alert together
    input_series:
      - {series: 'redlatch_calls_total{job="shop", instance="a", pod="a", cause="held lock"}', values: 0 1x7 2x7}
      - {series: 'redlatch_calls_total{job="shop", instance="b", pod="b", cause="held lock"}', values: 0x4 1x7 2x3}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 16m
        exp_samples: [{labels: '{alertname="RedlatchNoneAcquired"}', value: 1}]

  - interval: 1m
    name: many requests in flight do not hide a call that waits for ever
    input_series:
      - {series: 'redlatch_waiters{job="shop", instance="a"}', values: 6x12}
      - {series: 'redlatch_channels{job="shop", instance="a"}', values: 2x12}
      - {series: 'redlatch_waits_total{job="shop", instance="a", kind="plain"}', values: 1x12}
      - {series: 'redlatch_wait_seconds_sum{job="shop", instance="a", kind="plain"}', values: 0+300x12}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples: [{labels: '{alertname="RedlatchStuckWaiters"}', value: 1}]
