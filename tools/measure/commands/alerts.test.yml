# For `promtool test rules`, which .ci/lint runs: a healthy watch raises no alert, and each rule fires and resolves.
rule_files: [../../../examples/prometheus/alerts.yml]
evaluation_interval: 1m
tests:
  # All is well until minute 10. Everything fails until minute 410, and then recovers.
  - interval: 1m
    input_series:
      - { series: 'up{job="growler"}', values: 1x9 0x399 1x30 }
      - { series: 'growler_alarms_firing{key="violation"}', values: 0x9 1x399 0x30 }
      - { series: 'growler_alarms_firing{key="window"}', values: 0x9 1x399 0x30 }
      - { series: 'growler_endpoint_serving{endpoint="a",access="write"}', values: 1x9 0x399 1x30 }
      - { series: 'growler_alarms_firing{key="objective:p99<1s"}', values: _x10 1x399 0x30 }
      - { series: 'growler_alarms_firing{key="unmeasured:recovery<1s"}', values: _x10 1x399 0x30 }
      # A miss that --allow accepts.
      - { series: 'growler_objective_status{objective="p50<1s",status="missed"}', values: 1x440 }
      - { series: 'growler_objective_status{objective="max<1s",status="undecided"}', values: 1x409 0x30 }
      - { series: growler_untested_seconds_total, values: 0x9 60+60x399 24000x30 }
      - { series: 'growler_windows_total{verdict="pass"}', values: 0+1x9 9x399 10+1x30 }
      - { series: 'growler_windows_total{verdict="violation"}', values: 0x440 }
      - { series: growler_alarm_command_failures_total, values: 0x9 1+1x399 400x30 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 9m, exp_samples: [] }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 400m
        exp_samples:
          - { labels: '{alertname="GrowlerViolation"}', value: 1 }
          - { labels: '{alertname="GrowlerEndpointNotServing"}', value: 1 }
          - { labels: '{alertname="GrowlerObjectiveMissed"}', value: 1 }
          - { labels: '{alertname="GrowlerObjectiveUndecided"}', value: 1 }
          - { labels: '{alertname="GrowlerObjectiveUnmeasured"}', value: 1 }
          - { labels: '{alertname="GrowlerWindowsNotPassing"}', value: 1 }
          - { labels: '{alertname="GrowlerNotTesting"}', value: 1 }
          - { labels: '{alertname="GrowlerNotChecking"}', value: 1 }
          - { labels: '{alertname="GrowlerAlarmCommandFailing"}', value: 1 }
          - { labels: '{alertname="GrowlerDown"}', value: 1 }
      - { expr: ALERTS, eval_time: 435m, exp_samples: [] }

  - name: a watch that is not scraped at all
    input_series: []
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="GrowlerDown"}', value: 1 }]
