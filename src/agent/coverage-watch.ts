import { hostname } from "node:os";
import { ignoring } from "../errors.ts";
import { reportOf } from "../maintenance/overview/facts.ts";
import {
  formatStreamNames,
  type NamedStream,
  oneFileHint,
  outsideTargets,
} from "../maintenance/overview/uncovered-streams.ts";
import { coverage, strictestLossMs } from "../repository/reports/targets.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { inShard } from "../repository/snapshots/shard.ts";
import { unlessCancelled } from "../system/context.ts";
import { AgentAccounts } from "./agent-accounts.ts";
import type { JobContext } from "./job-context.ts";
import { targetsOf } from "./named-targets.ts";
import { lookAtSite } from "./try-system.ts";

type CoverageContext = Pick<JobContext, "signal" | "clock" | "settings" | "repository" | "view" | "report">;

const rarestLookMs = 5 * 60_000;
/** A report outlasts the next look, and the minute in which the working agent reads it. */
const spareMs = 2 * 60_000;
const maxReported = 100;

/** Lets a standby or a shard tell of streams that its file covers, and the site's stored targets do not. */
export class CoverageWatch {
  readonly #context: CoverageContext;
  readonly #everyMs: number;
  #dueAt = Number.NEGATIVE_INFINITY;
  /** Keys of the streams that the last look found without backups. */
  #seen: ReadonlySet<string> = new Set();

  /** The writes of `repository` must not wait for the lease. */
  constructor(context: CoverageContext) {
    this.#context = context;
    this.#everyMs = Math.min(rarestLookMs, strictestLossMs(context.settings.targets));
  }

  /** Compares the streams if that is due. `isWorking`: this agent backs up its shard. Never throws. */
  async look({ isWorking }: { readonly isWorking: boolean }): Promise<void> {
    const now = this.#context.clock.monotonic();
    if (now < this.#dueAt) return;
    this.#dueAt = now + this.#everyMs;
    await unlessCancelled(this.#context, this.#look(isWorking)).catch(ignoring());
  }

  async #look(isWorking: boolean): Promise<void> {
    const { repository, view, report, settings } = this.#context;
    const isBackedUpHere = ({ account, stream }: NamedStream): boolean =>
      isWorking && (inShard(account, settings.shard)?.(stream) ?? true);
    const own = (await listStreams(this.#context)).filter(coverage(targetsOf(this.#context)));
    const streams = outsideTargets(own, view.facts.newest.targets?.content).filter((one) => !isBackedUpHere(one));
    // A new file reaches the agents one after the other, so the first look only warns.
    const lasting = streams.filter((one) => this.#seen.has(keyOf(one)));
    this.#seen = new Set(streams.map(keyOf));
    if (lasting.length < streams.length)
      report(
        "warning",
        `no agent is backing up ${formatStreamNames(streams)}: the agents have different configuration files`,
        oneFileHint,
      );
    if (lasting.length === 0) return;
    const content = { host: hostname(), streams: lasting.slice(0, maxReported), validMs: this.#everyMs + spareMs };
    await reportOf(repository, "uncovered", content);
    view.outdate();
  }
}

/** All streams of the file's accounts. An account that does not answer is left out. */
async function listStreams(context: CoverageContext): Promise<readonly NamedStream[]> {
  if (context.settings.site?.allAccounts) {
    const { identities = [] } = (await lookAtSite(context, context.settings)) ?? {};
    return identities.flatMap(({ identity: account, streams }) => streams.map((stream) => ({ account, stream })));
  }
  await using accounts = new AgentAccounts(context.settings);
  const listed = await Array.fromAsync(accounts.all, async (one) => {
    const names = await accounts
      .session(context, one)
      .then(({ api }) => api.streamNames())
      .catch(ignoring());
    return (names ?? []).map((stream) => ({ account: one.name ?? "", stream }));
  });
  return listed.flat();
}
