# Prometheus alert rules for `growler watch`. List this file under `rule_files`, and scrape the watch as the job `growler`.
# The times allow for windows of up to an hour, which an hourly cap can cause.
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
        expr: growler_alarms_firing{key=~"objective:.+"} == 1
        labels: { severity: critical }
        annotations:
          summary: "The watch has proved a miss of {{ $labels.key }}."

      - alert: GrowlerObjectiveUnmeasured
        expr: growler_alarms_firing{key=~"unmeasured:.+"} == 1
        labels: { severity: warning }
        annotations:
          summary: "The watch has no usable samples for an objective ({{ $labels.key }}). Its log has the reason."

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
        expr: increase(growler_untested_seconds_total[15m]) > 600
        labels: { severity: critical }
        annotations:
          summary: No operation of the watch was served in ten of the last 15 minutes.

      - alert: GrowlerNotChecking
        expr: sum without (verdict) (increase(growler_windows_total[15m])) == 0
        for: 1h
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
