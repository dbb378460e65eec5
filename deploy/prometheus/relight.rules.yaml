# Alert rules for `relight agent`. Each `runbook` annotation is a path in Relight's manual.
# An installation is a `job` in a `namespace`. The rules also work for targets that have no `namespace` label.
groups:
  - name: relight
    rules:
      - alert: RelightNoAgent
        # Fires for installations that had an agent in the last 7 days and have no active agent now. An unreachable target counts as down.
        expr: |
          group by (namespace, job) (last_over_time(relight_agent_working[7d]))
            unless on (namespace, job) relight_agent_working == 1
            or absent_over_time(relight_agent_working[7d])
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No active Relight agent
          description: Backups and alarm notifications have stopped. Check that the agent is running, and check its log.
          runbook: docs/agent.md

      - alert: RelightShardDown
        # Every agent reports the state of all shards, so this works when the failed shard exports no metrics.
        expr: max by (namespace, job, shard) (relight_shard_running) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Relight shard {{ $labels.shard }} is down"
          description: The shard's streams are not being backed up. Check the log of the shard's agent, and restart the agent.
          runbook: docs/kubernetes.md#shards

      - alert: RelightConfigReloadFailed
        expr: relight_config_last_reload_successful == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Relight agent {{ $labels.instance }} failed to reload its configuration"
          description: The agent is still using the previous configuration. Run `relight agent --check` to list the errors.
          runbook: docs/agent.md

  # The next two groups forward the agent's alarms. To avoid duplicate pages, remove both if the agent notifies you
  # directly (`alarms` in its configuration file). Remove only this group to receive every alarm as RelightAlarm.
  - name: relight-named-alarms
    rules:
      - alert: RelightDataLoss
        expr: max by (namespace, job, kind, code, account, account_name, stream) (relight_alarm_info{kind="history", code!~"tail|unfinished|blocked"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Data loss{{ with $labels.account_name }} in {{ . }}{{ end }}{{ with $labels.stream }}/{{ . }}{{ end }}"
          description: The stream was deleted or has lost messages. Run `relight status` for the restore command.
          runbook: docs/guide/purge.md

      - alert: RelightRestoreInterrupted
        expr: max by (namespace, job, kind, code, account, account_name, stream) (relight_alarm_info{kind="history", code=~"unfinished|blocked"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Interrupted restore{{ with $labels.account_name }} of {{ . }}{{ end }}{{ with $labels.stream }}/{{ . }}{{ end }}"
          description: The stream may be missing or rejecting publishes. Run `relight status` for the command that resumes the restore.
          runbook: docs/undo.md

      - alert: RelightHistoryNotRestored
        expr: max by (namespace, job, kind, code, account, account_name, stream) (relight_alarm_info{kind="history", code="tail"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Older messages{{ with $labels.account_name }} of {{ . }}{{ end }}{{ with $labels.stream }}/{{ . }}{{ end }} are not restored yet"
          description: A tail restore skipped the older messages. Run `relight status` for the command that restores them.
          runbook: docs/restores.md

      - alert: RelightBackupFailing
        expr: max by (namespace, job, kind, code, account, account_name, stream) (relight_alarm_info{kind=~"no-backup|stream-not-backed-up"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Backups{{ with $labels.account_name }} of {{ . }}{{ end }}{{ with $labels.stream }}/{{ . }}{{ end }} are failing or overdue"
          description: The RPO is at risk or already exceeded. Run `relight status` for the cause, and check the agent's log.
          runbook: docs/troubleshooting.md

      - alert: RelightBackupDamaged
        expr: max by (namespace, job, kind, code, account, account_name, stream) (relight_alarm_info{kind="damaged"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Backup data{{ with $labels.account_name }} of {{ . }}{{ end }}{{ with $labels.stream }}/{{ . }}{{ end }} is damaged"
          description: Restores from the affected backups may fail. Run `relight status` for details and the repair steps.
          runbook: docs/guide/damaged-backup.md

      - alert: RelightDrillFailed
        expr: max by (namespace, job, kind, code, account, account_name, stream) (relight_alarm_info{kind="failed-drill"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Restore drill failed{{ with $labels.account_name }} for {{ . }}{{ end }}{{ with $labels.stream }}/{{ . }}{{ end }}"
          description: The last drill did not restore all data correctly. Run `relight status` for details.
          runbook: docs/drills.md

      - alert: RelightClusterUnhealthy
        expr: max by (namespace, job, kind, code, account, account_name, stream) (relight_alarm_info{kind="cluster"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "NATS cluster is unhealthy{{ with $labels.account_name }} for {{ . }}{{ end }}{{ with $labels.stream }}/{{ . }}{{ end }}"
          description: A server or stream is unavailable, or a replica has lost data. Run `relight status` for the recovery steps.
          runbook: docs/guide/lost-server.md

      - alert: RelightRTOAtRisk
        expr: max by (namespace, job, kind, code, account, account_name, stream) (relight_alarm_info{kind="slow-restore"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A restore{{ with $labels.account_name }} of {{ . }}{{ end }}{{ with $labels.stream }}/{{ . }}{{ end }} would exceed the RTO"
          description: Run `relight status` to compare the expected restore time with the RTO.
          runbook: docs/restores.md

      - alert: RelightCopyFailing
        expr: max by (namespace, job, kind, code, account, account_name, stream) (relight_alarm_info{kind="no-copy"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Off-site copy is failing or overdue"
          description: Run `relight status` for the cause, and check the agent's log.
          runbook: docs/maintenance.md

  # RelightAlarm covers every kind of alarm for which no named alert is pending or firing.
  # A tail restore is a warning, unless there is also data loss.
  - name: relight-alarms
    rules:
      - alert: RelightAlarm
        expr: |
          max by (namespace, job, kind) (relight_alarms{kind!~"not-covered|set-aside|slow-restore|no-drill|no-verification|no-copy|no-retention|expired-backlog|removed-messages|skipped-messages"})
            unless on (namespace, job, kind) (relight_alarm_info{code="tail"} unless on (namespace, job, kind) relight_alarm_info{code!="tail"})
            unless on (namespace, job, kind) ALERTS{alertname=~"Relight[A-Z].*", alertname!="RelightAlarm"}
        for: 2m
        labels: { severity: critical }
        annotations: &generic
          summary: "Relight alarm is active (kind: {{ $labels.kind }})"
          description: Run `relight status` or open the web UI for the cause and the next steps.
          runbook: docs/alarms.md
      - alert: RelightAlarm
        expr: |
          max by (namespace, job, kind) (
            relight_alarms{kind=~"not-covered|set-aside|slow-restore|no-drill|no-verification|no-copy|no-retention|expired-backlog|removed-messages|skipped-messages"}
              or (relight_alarm_info{code="tail"} unless on (namespace, job, kind) relight_alarm_info{code!="tail"})
          )
            unless on (namespace, job, kind) ALERTS{alertname=~"Relight[A-Z].*", alertname!="RelightAlarm"}
        for: 2m
        labels: { severity: warning }
        annotations: *generic
