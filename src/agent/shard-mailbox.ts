import { isDeepStrictEqual } from "node:util";
import { type RepositoryFacts, reportOf, type WorkFailures } from "../maintenance/overview/facts.ts";
import { type ShardReport, shardKind } from "../maintenance/overview/shard-facts.ts";
import { reportPrefix } from "../repository/reports/reports.ts";
import type { Repository } from "../repository/repository.ts";
import type { Shard } from "../repository/snapshots/shard.ts";
import { snapshotId } from "../repository/snapshots/snapshot.ts";
import { newestTime } from "../time/newest-time.ts";
import type { AgentWork } from "./agent-host.ts";
import { nextBackup } from "./due-work.ts";
import type { JobContext } from "./job-context.ts";
import type { RepositoryView } from "./repository-view.ts";
import type { Schedule } from "./schedule.ts";

const requestKind = "backup-request";
const lookEveryMs = 4_000;
/** An older request is found when the whole repository is read. */
const lookBackMs = 60_000;

/** What a shard says to the other agents, and hears from them. They share nothing but the repository. */
export class ShardMailbox {
  readonly #context: JobContext;
  readonly #shard: Shard;
  #written: ShardReport | undefined;
  #answered: ShardReport["answered"];
  #lookedAt = Number.NEGATIVE_INFINITY;
  #lastName: string | undefined;

  constructor(context: JobContext, shard: Shard) {
    this.#context = context;
    this.#shard = shard;
  }

  /** The time of a request for a backup that this shard has not carried out. Throws the store's errors. */
  async openRequest(): Promise<string | undefined> {
    const { repository, view, settings } = this.#context;
    // Only a page that may change something can ask.
    if (settings.page.allow?.length && this.#context.clock.monotonic() - this.#lookedAt >= lookEveryMs) {
      this.#lookedAt = this.#context.clock.monotonic();
      const after = reportPrefix + snapshotId(new Date(Number(view.now) - lookBackMs));
      const last = (await repository.store.list(reportPrefix, after)).findLast(({ name }) =>
        name.endsWith(requestKind),
      );
      if (last && last.name !== this.#lastName) await view.refresh({ force: true });
      this.#lastName = last?.name;
    }
    const { newest } = view.facts;
    this.#answered ??= newest[shardKind(this.#shard)]?.content.answered;
    const request = newest[requestKind]?.at;
    return request === this.#answered?.request ? undefined : request;
  }

  answer(request: string, ok: boolean): void {
    this.#answered = { request, ok, at: this.#context.view.now.toISOString() };
  }

  /** Writes the shard's report if it has changed. Throws what the repository throws. */
  async write({ backup, drill }: WorkFailures): Promise<void> {
    const { repository, view, origin } = this.#context;
    const startedAt = this.#written?.startedAt ?? view.now.toISOString();
    const report = {
      ...this.#shard,
      host: origin.host,
      startedAt,
      failures: { backup, drill },
      answered: this.#answered,
    };
    if (isDeepStrictEqual(report, this.#written)) return;
    await reportOf(repository, shardKind(this.#shard), report);
    this.#written = report;
    view.outdate();
  }
}

/** The backups of all shards, for the page of any of them. `repository` needs no lease. */
export function workOfShards(repository: Repository, view: RepositoryView, when: Schedule): AgentWork {
  const { facts, overview } = view;
  const accounts = facts.newest.targets?.content.accounts ?? [];
  const lastAt = newestTime(overview.streams.map(({ safeUntil }) => safeUntil));
  const tried = accounts.map((account) => ({ ...account, triedAt: lastAt || overview.at }));
  return {
    backups: {
      ...answersIn(facts),
      isPaused: false,
      nextAt: view.trouble ? null : nextBackup(when, tried, facts, overview),
      failure: facts.shards?.find(({ report }) => report?.failures.backup)?.report?.failures.backup ?? null,
    },
    backUpNow: async () => {
      await reportOf(repository, requestKind, {});
      await view.refresh({ force: true });
    },
  };
}

/** What has come of the last request. It has failed if a shard has not carried it out and does not run. Pure. */
function answersIn({ newest, shards = [] }: RepositoryFacts): Pick<AgentWork["backups"], "isRunning" | "last"> {
  const request = newest[requestKind]?.at;
  if (request === undefined || shards.length === 0) return { isRunning: false, last: null };
  const answers = shards.flatMap(({ report }) => (report?.answered?.request === request ? [report.answered] : []));
  if (shards.some(({ isRunning, report }) => isRunning && report?.answered?.request !== request)) {
    return { isRunning: true, last: null };
  }
  const ok = answers.length === shards.length && answers.every((one) => one.ok);
  const at = newestTime([request, ...answers.map((one) => one.at)]);
  return { isRunning: false, last: { at, ok } };
}
