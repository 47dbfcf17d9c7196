# Prometheus alert rules for `growler watch`. List this file under `rule_files`, and scrape the watch as the job `growler`.
# The times suit windows of one minute. Raise them if yours are longer, as they can be under an hourly cap.
groups:
  - name: growler
    rules:
      - alert: GrowlerViolation
        expr: growler_alarms_firing{key="violation"} == 1
        labels: { severity: critical }
        annotations:
          summary: The watch found an anomaly. Its log names the run directory.

      - alert: GrowlerEndpointNotServing
        expr: growler_endpoint_serving == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.endpoint }} fails the watch's {{ $labels.access }}s."

      - alert: GrowlerObjectiveMissed
        expr: growler_objective_status{status="missed"} == 1
        labels: { severity: critical }
        annotations:
          summary: "The objective {{ $labels.objective }} is missed."

      - alert: GrowlerObjectiveUndecided
        expr: growler_objective_status{status="undecided"} == 1
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "The objective {{ $labels.objective }} has too few samples, or the system is close to its limit."

      - alert: GrowlerWindowsNotPassing
        expr: growler_alarms_firing{key="window"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The watch's windows prove nothing, for example because its disk is full. Its log has the reason.

      - alert: GrowlerNotTesting
        expr: time() - growler_last_tested_timestamp_seconds > 600
        labels: { severity: critical }
        annotations:
          summary: No operation of the watch has been served for ten minutes.

      - alert: GrowlerNotChecking
        expr: sum without (verdict) (increase(growler_windows_total[15m])) == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The watch has stopped checking windows.

      - alert: GrowlerAlarmCommandFailing
        expr: increase(growler_alarm_command_failures_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: An alarm did not reach its command.

      - alert: GrowlerDown
        expr: up{job="growler"} == 0 or absent(up{job="growler"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The watch has ended, or Prometheus cannot reach it.
