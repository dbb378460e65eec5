# Alert rules for the metrics of `relight agent`. A target that Prometheus cannot reach counts as no agent.
groups:
  - name: relight
    rules:
      - alert: RelightNoAgent
        # Jobs that had an agent within a week, and have none that works.
        expr: |
          group by (job) (last_over_time(relight_agent_working[7d])) unless on (job) relight_agent_working == 1
            or absent_over_time(relight_agent_working[7d])
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No Relight agent works
          description: No backups are made and no alarms are sent. Check that the agent is running, and read its log.

      - alert: RelightShardDown
        # Each agent reports on all shards, so this needs no series of the one that is gone.
        expr: max by (job, shard) (relight_shard_running) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Shard {{ $labels.shard }} of Relight is not running"
          description: Its streams are not backed up. Read the log of its agent, and start it again.

      # These two rules forward the agent's alarms. Omit them if the agent sends its own (`alarms` in its
      # configuration).
      - alert: RelightAlarm
        expr: max by (job, kind) (relight_alarms{kind!~"not-covered|slow-restore|no-drill|no-verification|no-copy|no-retention"})
        for: 2m
        labels: { severity: critical }
        annotations: &told
          summary: "Relight has an alarm: {{ $labels.kind }}"
          description: The agent's page says what is wrong, and what to do.
      - alert: RelightAlarm
        expr: max by (job, kind) (relight_alarms{kind=~"not-covered|slow-restore|no-drill|no-verification|no-copy|no-retention"})
        for: 2m
        labels: { severity: warning }
        annotations: *told
