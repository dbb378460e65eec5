# promtool test rules scripts/deploy/alerts.yaml: when the alerts of deploy/prometheus fire.
rule_files: [../../deploy/prometheus/relight.rules.yaml]
evaluation_interval: 1m

tests:
  - name: one of two agents works, and the other takes over within 2 min
    interval: 1m
    input_series:
      - { series: 'relight_agent_working{job="nats", instance="a"}', values: 1x5 _x10 }
      - { series: 'relight_agent_working{job="nats", instance="b"}', values: 0x6 1x9 }
    alert_rule_test:
      - { alertname: RelightNoAgent, eval_time: 4m }
      - { alertname: RelightNoAgent, eval_time: 6m }
      - { alertname: RelightNoAgent, eval_time: 15m }

  - name: the only agent of one job dies, while that of another works
    interval: 1m
    input_series:
      - { series: 'relight_agent_working{job="nats", instance="a"}', values: 1x5 stale }
      - { series: 'relight_agent_working{job="edge", instance="b"}', values: 1x20 }
    alert_rule_test:
      - { alertname: RelightNoAgent, eval_time: 5m }
      - eval_time: 10m
        alertname: RelightNoAgent
        exp_alerts:
          - exp_labels: { job: nats, severity: critical }
            exp_annotations: &nobody
              summary: No active Relight agent
              description: Backups and alarm notifications have stopped. Check that the agent is running, and check its log.
              runbook: docs/agent.md

  - name: a shard is gone, and only the other one reports
    interval: 1m
    input_series:
      - { series: 'relight_shard_running{job="nats", instance="a", shard="0/2"}', values: 1x10 }
      - { series: 'relight_shard_running{job="nats", instance="a", shard="1/2"}', values: 1 0x9 }
    alert_rule_test:
      - { alertname: RelightShardDown, eval_time: 3m }
      - eval_time: 8m
        alertname: RelightShardDown
        exp_alerts:
          - exp_labels: { job: nats, shard: 1/2, severity: warning }
            exp_annotations:
              summary: Relight shard 1/2 is down
              description: The shard's streams are not being backed up. Check the log of the shard's agent, and restart the agent.
              runbook: docs/kubernetes.md#shards

  - name: nobody ever saw an agent
    interval: 1m
    input_series: []
    alert_rule_test:
      - eval_time: 3m
        alertname: RelightNoAgent
        exp_alerts: [{ exp_labels: { severity: critical }, exp_annotations: *nobody }]

  - name: agents that lack relight_alarm_info still raise RelightAlarm, once per kind
    interval: 1m
    input_series:
      - { series: 'relight_alarms{job="nats", instance="a", kind="no-backup"}', values: 1x5 stale }
      - { series: 'relight_alarms{job="nats", instance="b", kind="no-backup"}', values: 1x5 stale }
      - { series: 'relight_alarms{job="nats", instance="a", kind="no-drill"}', values: 3x5 stale }
    alert_rule_test:
      - eval_time: 5m
        alertname: RelightAlarm
        exp_alerts:
          - exp_labels: { job: nats, kind: no-backup, severity: critical }
            exp_annotations:
              summary: "Relight alarm is active (kind: no-backup)"
              description: &page Run `relight status` or open the web UI for the cause and the next steps.
              runbook: docs/alarms.md
          - exp_labels: { job: nats, kind: no-drill, severity: warning }
            exp_annotations:
              { summary: "Relight alarm is active (kind: no-drill)", description: *page, runbook: docs/alarms.md }
      - { alertname: RelightAlarm, eval_time: 7m }

  - name: data loss pages once per stream, and not as RelightAlarm too
    interval: 1m
    input_series:
      - { series: 'relight_alarms{job="nats", instance="a", kind="history"}', values: 1x5 stale }
      - series: 'relight_alarm_info{job="nats", instance="a", kind="history", code="vanished", account="AKEY", account_name="APP", stream="ORDERS"}'
        values: 1x5 stale
      - series: 'relight_alarm_info{job="nats", instance="b", kind="history", code="vanished", account="AKEY", account_name="APP", stream="ORDERS"}'
        values: 1x5 stale
    alert_rule_test:
      - eval_time: 5m
        alertname: RelightDataLoss
        exp_alerts:
          - exp_labels:
              {
                job: nats,
                kind: history,
                code: vanished,
                account: AKEY,
                account_name: APP,
                stream: ORDERS,
                severity: critical,
              }
            exp_annotations:
              summary: Data loss in APP/ORDERS
              description: The stream was deleted or has lost messages. Run `relight status` for the restore command.
              runbook: docs/guide/purge.md
      - { alertname: RelightAlarm, eval_time: 5m }
      - { alertname: RelightDataLoss, eval_time: 7m }
      - { alertname: RelightAlarm, eval_time: 7m }

  - name: every alarm raises exactly one alert, and a tail restore is a warning
    interval: 1m
    input_series:
      - { series: 'relight_alarms{job="nats", kind="history"}', values: 3x5 }
      - { series: 'relight_alarms{job="nats", kind="no-backup"}', values: 1x5 }
      - { series: 'relight_alarms{job="nats", kind="stream-not-backed-up"}', values: 1x5 }
      - { series: 'relight_alarms{job="nats", kind="damaged"}', values: 1x5 }
      - { series: 'relight_alarms{job="nats", kind="failed-drill"}', values: 1x5 }
      - { series: 'relight_alarms{job="nats", kind="cluster"}', values: 1x5 }
      - { series: 'relight_alarms{job="nats", kind="slow-restore"}', values: 1x5 }
      - { series: 'relight_alarms{job="nats", kind="no-copy"}', values: 1x5 }
      - { series: 'relight_alarms{job="nats", kind="consumer"}', values: 1x5 }
      - { series: 'relight_alarm_info{job="nats", kind="history", code="tail"}', values: 1x5 }
      - { series: 'relight_alarm_info{job="nats", kind="history", code="blocked"}', values: 1x5 }
      - { series: 'relight_alarm_info{job="nats", kind="history", code="unfinished"}', values: 1x5 }
      - { series: 'relight_alarm_info{job="nats", kind="no-backup"}', values: 1x5 }
      - { series: 'relight_alarm_info{job="nats", kind="stream-not-backed-up"}', values: 1x5 }
      - { series: 'relight_alarm_info{job="nats", kind="damaged"}', values: 1x5 }
      - { series: 'relight_alarm_info{job="nats", kind="failed-drill"}', values: 1x5 }
      - { series: 'relight_alarm_info{job="nats", kind="cluster"}', values: 1x5 }
      - { series: 'relight_alarm_info{job="nats", kind="slow-restore"}', values: 1x5 }
      - { series: 'relight_alarm_info{job="nats", kind="no-copy"}', values: 1x5 }
      - { series: 'relight_alarm_info{job="nats", kind="consumer"}', values: 1x5 }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing", kind!=""})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RelightRestoreInterrupted", severity="critical"}', value: 2 }
          - { labels: '{alertname="RelightHistoryNotRestored", severity="warning"}', value: 1 }
          - { labels: '{alertname="RelightBackupFailing", severity="critical"}', value: 2 }
          - { labels: '{alertname="RelightBackupDamaged", severity="critical"}', value: 1 }
          - { labels: '{alertname="RelightDrillFailed", severity="critical"}', value: 1 }
          - { labels: '{alertname="RelightClusterUnhealthy", severity="critical"}', value: 1 }
          - { labels: '{alertname="RelightRTOAtRisk", severity="warning"}', value: 1 }
          - { labels: '{alertname="RelightCopyFailing", severity="warning"}', value: 1 }
          - { labels: '{alertname="RelightAlarm", severity="critical"}', value: 1 }

  - name: a reload fails, and a later one succeeds
    interval: 1m
    input_series:
      - { series: 'relight_config_last_reload_successful{job="nats", instance="a"}', values: 1 0x8 1x3 }
    alert_rule_test:
      - eval_time: 8m
        alertname: RelightConfigReloadFailed
        exp_alerts:
          - exp_labels: { job: nats, instance: a, severity: warning }
            exp_annotations:
              summary: Relight agent a failed to reload its configuration
              description: The agent is still using the previous configuration. Run `relight agent --check` to list the errors.
              runbook: docs/agent.md
      - { alertname: RelightConfigReloadFailed, eval_time: 11m }

  - name: a staging agent does not hide a dead production agent of the same job, and neither does a standby
    interval: 1m
    input_series:
      - { series: 'relight_agent_working{namespace="prod", job="nats", instance="a"}', values: 1x5 stale }
      - { series: 'relight_agent_working{namespace="prod", job="nats", instance="b"}', values: 0x20 }
      - { series: 'relight_agent_working{namespace="staging", job="nats", instance="c"}', values: 1x20 }
      - { series: 'relight_agent_working{namespace="staging", job="nats", instance="d"}', values: 0x20 }
      - { series: 'relight_agent_working{job="nats", instance="e"}', values: 1x20 }
    alert_rule_test:
      - { alertname: RelightNoAgent, eval_time: 5m }
      - eval_time: 10m
        alertname: RelightNoAgent
        exp_alerts: [{ exp_labels: { namespace: prod, job: nats, severity: critical }, exp_annotations: *nobody }]

  - name: a running shard in staging does not hide the same shard in production
    interval: 1m
    input_series:
      - { series: 'relight_shard_running{namespace="prod", job="nats", instance="a", shard="0/2"}', values: 1x10 }
      - { series: 'relight_shard_running{namespace="prod", job="nats", instance="a", shard="1/2"}', values: 0x10 }
      - { series: 'relight_shard_running{namespace="staging", job="nats", instance="b", shard="1/2"}', values: 1x10 }
    promql_expr_test:
      - expr: count by (namespace, shard) (ALERTS{alertname="RelightShardDown", alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: '{namespace="prod", shard="1/2"}', value: 1 }]

  - name: an alert in one namespace neither merges with nor suppresses that of another
    interval: 1m
    input_series:
      - { series: 'relight_alarms{namespace="prod", job="nats", kind="history"}', values: 1x5 }
      - { series: 'relight_alarms{namespace="staging", job="nats", kind="history"}', values: 1x5 }
      - { series: 'relight_alarm_info{namespace="staging", job="nats", kind="history", code="tail"}', values: 1x5 }
      - { series: 'relight_alarm_info{namespace="prod", job="nats", instance="a", kind="damaged"}', values: 1x5 }
      - { series: 'relight_alarm_info{namespace="prod", job="nats", instance="b", kind="damaged"}', values: 1x5 }
      - { series: 'relight_alarm_info{namespace="staging", job="nats", kind="damaged"}', values: 1x5 }
    promql_expr_test:
      - expr: count by (alertname, namespace, severity) (ALERTS{alertstate="firing", kind!=""})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RelightAlarm", namespace="prod", severity="critical"}', value: 1 }
          - { labels: '{alertname="RelightHistoryNotRestored", namespace="staging", severity="warning"}', value: 1 }
          - { labels: '{alertname="RelightBackupDamaged", namespace="prod", severity="critical"}', value: 1 }
          - { labels: '{alertname="RelightBackupDamaged", namespace="staging", severity="critical"}', value: 1 }
