import { collectDefaultMetrics, Gauge, Registry } from "@prometheus-io/client";
import type { Alarm } from "../../maintenance/overview/alarm.ts";
import { copyReport } from "../../maintenance/overview/facts.ts";
import { coveredLosses } from "../../maintenance/overview/history-alarms.ts";
import { streamsWithoutBackup } from "../../maintenance/overview/new-streams.ts";
import { openNotices } from "../../maintenance/overview/notice-alarms.ts";
import { replicaChecks } from "../../maintenance/overview/replica-checks.ts";
import { shardText } from "../../repository/snapshots/shard.ts";
import { visibleText } from "../../text/visible-text.ts";
import type { RepositoryView } from "../repository-view.ts";
import { severityOf } from "../severity.ts";
import { ProcessMetrics } from "./process-metrics.ts";

export interface MetricsSource {
  readonly view: RepositoryView;
  /** Whether this agent has the lease. */
  readonly isWorking: () => boolean;
  /** Accounts whose backups wait for their cluster. */
  readonly isPaused: () => boolean;
}

const workingHelp = "1 if the agent is active, 0 on standby";

/** All that an agent can say before it has opened its repository. */
export async function waitingMetrics(
  processMetrics: ProcessMetrics,
): Promise<{ readonly type: string; readonly text: string }> {
  const registry = Registry.merge([processMetrics.registry]);
  new Gauge({ name: "relight_agent_working", help: workingHelp, registers: [registry] }).set(0);
  return { type: registry.contentType, text: await registry.metrics() };
}

/**
 * The client's default metrics, without the event loop's utilization. Its sampler cannot be stopped, so each reload
 * would add a timer that wakes an idle agent ten times a second.
 */
function collectNodeMetrics(register: Registry): void {
  collectDefaultMetrics({ register, eventLoopUtilizationTimeout: 2 ** 31 - 1 });
  for (const type of ["summary", "histogram"]) register.removeSingleMetric(`nodejs_eventloop_utilization_${type}`);
}

/** The agent's numbers for Prometheus. Those of streams are computed when they are asked for. */
export class Metrics {
  readonly registry: Registry;

  constructor({ view, isWorking, isPaused }: MetricsSource, processMetrics = new ProcessMetrics()) {
    this.registry = Registry.merge([processMetrics.registry]);
    const registers = [this.registry];
    const gauge = <Label extends string>(
      name: string,
      help: string,
      labelNames: readonly Label[],
      collect: (gauge: Gauge<Label>) => void,
    ): Gauge<Label> =>
      new Gauge({
        name: `relight_${name}`,
        help,
        labelNames,
        registers,
        collect() {
          this.reset();
          collect(this as Gauge<Label>);
        },
      });
    collectNodeMetrics(this.registry);
    gauge("agent_working", workingHelp, [], (one) => {
      one.set(isWorking() ? 1 : 0);
    });
    gauge("backups_paused", "1 while backups are paused because the cluster is unhealthy", [], (one) =>
      one.set(isPaused() ? 1 : 0),
    );
    gauge("shard_running", "1 if the shard's agent is running", ["shard"], (one) => {
      for (const shard of view.facts.shards ?? []) one.set({ shard: shardText(shard) }, shard.isRunning ? 1 : 0);
    });
    gauge("account_info", "Maps an account's public key to its name", ["account", "name"], (one) => {
      for (const account of new Set(view.overview.streams.map((row) => row.account))) {
        const name = view.facts.site?.names.nameOf(account) ?? account;
        if (name !== account) one.set({ account: visibleText(account), name: visibleText(name) }, 1);
      }
    });
    const ofStream = ["account", "stream"] as const;
    const streamGauge = (name: string, help: string, value: (stream: Row) => number | null): void => {
      gauge(name, help, ofStream, (one) => {
        for (const row of view.overview.streams.filter(({ isPresent }) => isPresent)) {
          const number = value(row);
          if (number !== null) one.set(labelsOf(row), number);
        }
      });
    };
    streamGauge(
      "stream_loss_seconds",
      "Seconds since the stream's latest recovery point",
      ({ lossMs }) => lossMs / 1_000,
    );
    streamGauge(
      "stream_loss_target_seconds",
      "Configured RPO of the stream, in seconds",
      ({ target }) => target.loseAtMostMs / 1_000,
    );
    streamGauge(
      "stream_restore_seconds",
      "Restore duration measured or estimated by the last drill",
      ({ restoreMs }) => {
        return restoreMs === null ? null : restoreMs / 1_000;
      },
    );
    streamGauge(
      "stream_restore_estimated",
      "1 if the restore duration is estimated from a partial drill",
      ({ restoreMs, isPartlyDrilled }) => (restoreMs === null ? null : Number(isPartlyDrilled ?? false)),
    );
    streamGauge(
      "stream_proven_timestamp_seconds",
      "Time of the last successful restore drill, or of its backup if that was outdated",
      ({ provenAt }) => {
        return provenAt === null ? null : Date.parse(provenAt) / 1_000;
      },
    );
    streamGauge(
      "stream_tested_backup_timestamp_seconds",
      "Time of the backup that the last successful drill restored",
      ({ testedBackup }) => (testedBackup ? Date.parse(testedBackup.at) / 1_000 : null),
    );
    streamGauge(
      "stream_compared_timestamp_seconds",
      "Time when the backup was last fully compared with the live stream",
      (row) => {
        return row.comparedAt === null ? null : Date.parse(row.comparedAt) / 1_000;
      },
    );
    gauge(
      "stream_unreleased_losses",
      "Number of unresolved data loss events (neither restored nor accepted)",
      ofStream,
      (one) => {
        for (const loss of coveredLosses(view.facts, view.overview)) one.set(labelsOf(loss), loss.backups.length);
      },
    );
    gauge(
      "stream_replicas_verified_timestamp_seconds",
      "Time of the last successful replica verification",
      ofStream,
      (one) => {
        for (const check of replicaChecks(view.facts))
          if (check.verifiedAt) one.set(labelsOf(check), Date.parse(check.verifiedAt) / 1_000);
      },
    );
    gauge("stream_damaged_replicas", "Number of damaged replicas found by `verify_replicas`", ofStream, (one) => {
      for (const check of replicaChecks(view.facts)) one.set(labelsOf(check), check.damage?.servers.length ?? 0);
    });
    gauge("streams_without_backup", "Number of streams with no backup yet", [], (one) => {
      one.set(streamsWithoutBackup(view.facts).length);
    });
    gauge("verified_timestamp_seconds", "Time of the last repository verification", [], (one) => {
      const { verifiedAt } = view.overview;
      // Without labels, a gauge begins with 0.
      if (verifiedAt === null) one.remove();
      else one.set(Date.parse(verifiedAt) / 1_000);
    });
    gauge("copy_age_seconds", "Age of the latest backup in an off-site copy", ["copy"], (one) => {
      const { newest } = view.facts;
      for (const copy of newest.targets?.content.copies ?? []) {
        const { newestAt } = copyReport(newest, copy);
        if (newestAt !== null)
          one.set({ copy: visibleText(copy.name) }, (view.now.getTime() - Date.parse(newestAt)) / 1_000);
      }
    });
    gauge("repository_size_bytes", "Size of this site's backup data, measured hourly", [], (size) => {
      if (view.storedBytes === undefined) size.remove();
      else size.set(view.storedBytes);
    });
    gauge("stream_notes", "Number of changes that can be undone and raise no alarm", [...ofStream, "kind"], (one) => {
      for (const notice of openNotices(view.facts, view.overview))
        if (notice.severity === "note") one.inc({ ...labelsOf(notice), kind: notice.kind });
    });
    // Released alert rules fire whenever a series exists, so kinds without an alarm must stay absent instead of 0.
    gauge("alarms", "Number of active alarms by kind", ["kind"], (one) => {
      for (const { kind } of view.alarms) one.inc({ kind });
    });
    gauge("alarm_info", "1 for each active alarm", alarmLabelNames, (info) => {
      for (const alarm of view.alarms) info.set(alarmLabels(alarm), 1);
    });
  }
}

const alarmLabelNames = ["kind", "code", "severity", "account", "account_name", "stream"] as const;

/** Prometheus treats an empty label as absent. */
function alarmLabels(alarm: Alarm): Record<(typeof alarmLabelNames)[number], string> {
  return {
    kind: alarm.kind,
    code: alarm.code ?? "",
    severity: severityOf(alarm),
    account: visibleText(alarm.account ?? ""),
    account_name: visibleText(alarm.accountName ?? alarm.account ?? ""),
    stream: visibleText(alarm.stream ?? ""),
  };
}

/** The client escapes only quotes, backslashes and line breaks. */
const labelsOf = ({ account, stream }: Pick<Row, "account" | "stream">): Record<"account" | "stream", string> => ({
  account: visibleText(account),
  stream: visibleText(stream),
});

type Row = RepositoryView["overview"]["streams"][number];
