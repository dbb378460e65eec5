import { Counter, collectDefaultMetrics, Gauge, Registry } from "prom-client";
import { copyReport } from "../../maintenance/overview/facts.ts";
import { coveredLosses } from "../../maintenance/overview/history-alarms.ts";
import { streamsWithoutBackup } from "../../maintenance/overview/new-streams.ts";
import { replicaChecks } from "../../maintenance/overview/replica-checks.ts";
import { shardText } from "../../repository/snapshots/shard.ts";
import { visibleText } from "../../text/visible-text.ts";
import type { JobName } from "../job-context.ts";
import type { RepositoryView } from "../repository-view.ts";

export interface MetricsSource {
  readonly view: RepositoryView;
  /** Whether this agent has the lease. */
  readonly isWorking: () => boolean;
  /** Accounts whose backups wait for their cluster. */
  readonly isPaused: () => boolean;
}

const workingHelp = "1 for the agent that does the work, 0 for one that stands by";

/** All that an agent can say before it has opened its repository. */
export async function waitingMetrics(): Promise<{ readonly type: string; readonly text: string }> {
  const registry = new Registry();
  new Gauge({ name: "relight_agent_working", help: workingHelp, registers: [registry] }).set(0);
  return { type: registry.contentType, text: await registry.metrics() };
}

/** The agent's numbers for Prometheus. Those of streams are computed when they are asked for. */
export class Metrics {
  readonly registry = new Registry();
  readonly #jobs: Counter<"kind" | "result">;
  readonly #seconds: Gauge<"kind">;

  constructor({ view, isWorking, isPaused }: MetricsSource) {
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
    collectDefaultMetrics({ register: this.registry });
    gauge("agent_working", workingHelp, [], (one) => {
      one.set(isWorking() ? 1 : 0);
    });
    gauge("backups_paused", "1 while backups wait for a cluster in trouble", [], (one) => one.set(isPaused() ? 1 : 0));
    gauge("shard_running", "1 for each shard whose agent runs, 0 for the others", ["shard"], (one) => {
      for (const shard of view.facts.shards ?? []) one.set({ shard: shardText(shard) }, shard.isRunning ? 1 : 0);
    });
    gauge("account_info", "The name of each account whose label is a key", ["account", "name"], (one) => {
      for (const account of new Set(view.overview.streams.map((row) => row.account))) {
        const name = view.facts.site?.names.nameOf(account) ?? account;
        if (name !== account) one.set({ account: visibleText(account), name: visibleText(name) }, 1);
      }
    });
    const ofStream = ["account", "stream"] as const;
    const streamGauge = (name: string, help: string, value: (stream: Row) => number | null): void => {
      gauge(name, help, ofStream, (one) => {
        for (const row of view.overview.streams.filter(({ vanishedAt }) => vanishedAt === null)) {
          const number = value(row);
          if (number !== null) one.set(labelsOf(row), number);
        }
      });
    };
    streamGauge("stream_loss_seconds", "Messages of this time would be lost now", ({ lossMs }) => lossMs / 1_000);
    streamGauge("stream_loss_target_seconds", "What may be lost at most", ({ target }) => target.loseAtMostMs / 1_000);
    streamGauge(
      "stream_restore_seconds",
      "Duration of a restore, as the last drill has shown or estimated",
      ({ restoreMs }) => {
        return restoreMs === null ? null : restoreMs / 1_000;
      },
    );
    streamGauge(
      "stream_restore_estimated",
      "1 if the last drill restored only the newest part, so that the duration is an estimate",
      ({ restoreMs, isPartlyDrilled }) => (restoreMs === null ? null : Number(isPartlyDrilled ?? false)),
    );
    streamGauge(
      "stream_proven_timestamp_seconds",
      "When a drill last restored the stream, or its newest part",
      ({ provenAt }) => {
        return provenAt === null ? null : Date.parse(provenAt) / 1_000;
      },
    );
    streamGauge(
      "stream_compared_timestamp_seconds",
      "When the backup was last compared in full with the server",
      (row) => {
        return row.comparedAt === null ? null : Date.parse(row.comparedAt) / 1_000;
      },
    );
    gauge("stream_unreleased_losses", "Losses of data that nobody has released", ofStream, (one) => {
      for (const loss of coveredLosses(view.facts, view.overview)) one.set(labelsOf(loss), loss.backups.length);
    });
    gauge(
      "stream_replicas_verified_timestamp_seconds",
      "When all replicas were last read to their end, and were equal",
      ofStream,
      (one) => {
        for (const check of replicaChecks(view.facts))
          if (check.verifiedAt) one.set(labelsOf(check), Date.parse(check.verifiedAt) / 1_000);
      },
    );
    gauge("stream_damaged_replicas", "Replicas in which `verify replicas` has found damage", ofStream, (one) => {
      for (const check of replicaChecks(view.facts)) one.set(labelsOf(check), check.damage?.servers.length ?? 0);
    });
    gauge("streams_without_backup", "Streams that wait for their first backup", [], (one) => {
      one.set(streamsWithoutBackup(view.facts).length);
    });
    gauge("verified_timestamp_seconds", "When the repository was last verified", [], (one) => {
      const { verifiedAt } = view.overview;
      // Without labels, a gauge begins with 0.
      if (verifiedAt === null) one.remove();
      else one.set(Date.parse(verifiedAt) / 1_000);
    });
    gauge("copy_age_seconds", "Age of the newest backup in a further repository", ["copy"], (one) => {
      const { newest } = view.facts;
      for (const copy of newest.targets?.content.copies ?? []) {
        const { newestAt } = copyReport(newest, copy);
        if (newestAt !== null)
          one.set({ copy: visibleText(copy.name) }, (view.now.getTime() - Date.parse(newestAt)) / 1_000);
      }
    });
    gauge("alarms", "Alarms that last", ["kind"], (one) => {
      for (const { kind } of view.alarms) one.inc({ kind });
    });
    this.#jobs = new Counter({
      name: "relight_jobs_total",
      help: "Backups, verifications, retentions, drills and copies",
      registers,
      // Not "job", which Prometheus has for itself.
      labelNames: ["kind", "result"],
    });
    this.#seconds = new Gauge({
      name: "relight_job_seconds",
      help: "How long the last one took",
      registers,
      labelNames: ["kind"],
    });
  }

  done(job: JobName, seconds: number, ok: boolean): void {
    this.#jobs.inc({ kind: job, result: ok ? "ok" : "failed" });
    this.#seconds.set({ kind: job }, seconds);
  }
}

/** prom-client escapes only quotes, backslashes and line breaks. */
const labelsOf = ({ account, stream }: Pick<Row, "account" | "stream">): Record<"account" | "stream", string> => ({
  account: visibleText(account),
  stream: visibleText(stream),
});

type Row = RepositoryView["overview"]["streams"][number];
