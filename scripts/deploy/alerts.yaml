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
              summary: No Relight agent works
              description: No backups are made and no alarms are sent. Check that the agent is running, and read its log.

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
              summary: Shard 1/2 of Relight is not running
              description: Its streams are not backed up. Read the log of its agent, and start it again.

  - name: nobody ever saw an agent
    interval: 1m
    input_series: []
    alert_rule_test:
      - eval_time: 3m
        alertname: RelightNoAgent
        exp_alerts: [{ exp_labels: { severity: critical }, exp_annotations: *nobody }]

  - name: two agents tell the same alarms, and they end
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
              summary: "Relight has an alarm: no-backup"
              description: &page The agent's page says what is wrong, and what to do.
          - exp_labels: { job: nats, kind: no-drill, severity: warning }
            exp_annotations: { summary: "Relight has an alarm: no-drill", description: *page }
      - { alertname: RelightAlarm, eval_time: 7m }
