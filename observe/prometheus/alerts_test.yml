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
          - exp_labels: {severity: critical, job: shop, instance: a, kind: plain}
            exp_annotations:
              summary: a has lost a plain lock while it was at work
              description: >-
                Two holders may have been at work at the same time. The log has a line "a lock was lost" with the
                name of the lock, its owner and the cause.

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
