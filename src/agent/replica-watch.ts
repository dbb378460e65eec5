import { observersOf } from "../cluster/apply/cluster-session.ts";
import { openCluster } from "../cluster/apply/open-cluster.ts";
import { observeCluster } from "../cluster/observe/observe-cluster.ts";
import { byAccount } from "../cluster/state/cluster-state.ts";
import { isKnown } from "../cluster/state/known.ts";
import { Pace } from "../cluster/verify/read-ranges.ts";
import { verifyPart } from "../cluster/verify/verify-part.ts";
import { asRelightError, isRelightError } from "../errors.ts";
import { reportOf } from "../maintenance/overview/facts.ts";
import { replicaDamageText } from "../maintenance/overview/replica-alarms.ts";
import type { ReplicaCheck, ReplicasReport } from "../maintenance/overview/replicas-report.ts";
import { coverage } from "../repository/reports/targets.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { pause } from "../system/until.ts";
import { countText, formatBytes } from "../text/text.ts";
import { agentAccountArgs } from "./agent-hint-args.ts";
import { agentLogins } from "./agent-logins.ts";
import type { ReplicaSettings } from "./configuration/settings.ts";
import type { JobContext } from "./job-context.ts";
import { elapsedMs, streamDetails } from "./log-details.ts";
import { targetsOf } from "./named-targets.ts";
import { continueReplicaChecks, doubtedStreams, inTurn, type RoundSteps, readDamageAgain } from "./replica-round.ts";
import { isDue } from "./schedule.ts";

/** Damage is read again this often, so that its alarm ends soon after the repair. A failed run waits as long. */
const againMs = 30_000;
/** A long run stores its position this often. */
const storeEveryMs = 60_000;

/** Runs `verify_replicas`. The position and the findings are in one report, from which any agent continues. */
export class ReplicaWatch {
  readonly #context: JobContext;
  readonly #settings: ReplicaSettings;
  /** By `clock.monotonic()`. */
  #endedAt = Number.NEGATIVE_INFINITY;
  /** Why the last run failed; undefined: it did not. */
  #failure: string | undefined;

  constructor(context: JobContext, settings: ReplicaSettings) {
    this.#context = context;
    this.#settings = settings;
  }

  get isDue(): boolean {
    if (this.#isScheduled) return this.#hasRested || this.#failure === undefined;
    return this.#hasRested && this.#stored.streams.some(({ damage }) => damage);
  }

  get #hasRested(): boolean {
    return this.#context.clock.monotonic() - this.#endedAt >= againMs;
  }

  get #stored(): ReplicasReport {
    return this.#context.view.facts.newest.replicas?.content ?? { streams: [] };
  }

  get #doubted(): ReadonlySet<string> {
    return doubtedStreams(this.#stored, this.#context.view.facts.newest.alarms?.content.lasting ?? []);
  }

  get #isScheduled(): boolean {
    const { ranAt } = this.#stored;
    const last = ranAt === undefined ? undefined : new Date(ranAt);
    if (isDue(this.#settings.when, { last, name: "replicas" }, this.#context.view.now)) return true;
    return this.#hasRested && this.#doubted.size > 0;
  }

  /** Returns whether it has run and found no damage. Throws only after its signal, and WRONG_KEY, LEASE_LOST. */
  async run(): Promise<boolean> {
    try {
      const isWhole = await this.#run();
      this.#failure = undefined;
      return isWhole;
    } catch (error) {
      if (this.#context.signal.aborted || isRelightError(error, "WRONG_KEY", "LEASE_LOST")) throw error;
      // A job that throws rests for half an hour, but the repair itself stops a server.
      const { message, hint } = asRelightError(error);
      if (message !== this.#failure) this.#context.report("trouble", `replica verification failed: ${message}`, hint);
      this.#failure = message;
      return false;
    } finally {
      this.#endedAt = this.#context.clock.monotonic();
    }
  }

  async #run(): Promise<boolean> {
    const { settings, repository, view, report, signal, clock } = this.#context;
    const isScheduled = this.#isScheduled;
    const before = this.#stored;
    const startedAt = clock.monotonic();
    await using session = await openCluster({ signal, clock }, agentLogins(settings), { purpose: "backup" });
    const observers = observersOf(session);
    const probe = await observeCluster({ ...observers, signal, clock });
    const apis = byAccount(probe, observers);
    const isCovered = coverage(targetsOf(this.#context));
    const accounts = probe.accounts.filter(({ name }) => apis.has(name));
    const streams = accounts.flatMap((one) => one.streams.map(({ account, name }) => ({ account, stream: name })));
    const listed = new Set(accounts.filter(({ inventory }) => isKnown(inventory)).map(({ name }) => name));
    // An account that has left the file is never listed again.
    const isAllOpen = session.unreachable.length === 0 && !session.unopened?.length && listed.size === apis.size;
    const turns = inTurn(before.streams, streams, (account) => isAllOpen || listed.has(account), this.#doubted).filter(
      isCovered,
    );
    const checks = new Map(turns.map((check) => [keyOf(check), check]));

    let stored = { text: JSON.stringify(before), at: clock.monotonic() };
    const store = async (ranAt = before.ranAt): Promise<void> => {
      const content = { ranAt, streams: [...checks.values()] };
      const text = JSON.stringify(content);
      if (text === stored.text) return;
      await reportOf(repository, "replicas", content);
      stored = { text, at: clock.monotonic() };
      view.outdate();
    };
    const pace = new Pace(this.#settings.bytesPerSecond);
    let total = 0;
    const steps: RoundSteps = {
      read: async ({ account, stream }, range, maxBytes) => {
        const api = apis.get(account);
        if (api === undefined) return [{ kind: "unread", reason: "the account is unreachable" }, 0];
        if (view.facts.restoring?.has(keyOf({ account, stream })))
          return [{ kind: "unread", reason: "a restore is in progress" }, 0];
        const began = total;
        const onBytes = (bytes: number): void => {
          total += bytes;
        };
        const part = await verifyPart({ api, account, stream, range, maxBytes, pace, onBytes, signal, clock });
        return [part, total - began];
      },
      pause: (ms) => pause(this.#context, ms),
      note: async (check) => {
        const news = newsOf(checks.get(keyOf(check)), check);
        checks.set(keyOf(check), check);
        if (news)
          report("verification", news, undefined, { ...streamDetails(check), failed: check.damage !== undefined });
        if (news || clock.monotonic() - stored.at >= storeEveryMs) await store();
      },
      now: () => view.now.toISOString(),
      typed: (account) => agentAccountArgs(settings, view.facts, account),
    };
    await readDamageAgain(turns, steps);
    if (isScheduled) await continueReplicaChecks([...checks.values()], this.#settings.bytes, steps);
    await store(isScheduled ? steps.now() : before.ranAt);
    const all = [...checks.values()];
    const damaged = all.filter(({ damage }) => damage).length;
    if (isScheduled)
      report("verification", summaryOf(all, damaged, total), undefined, {
        failed: damaged > 0,
        durationMs: elapsedMs(clock, startedAt),
        bytes: total,
      });
    return damaged === 0;
  }
}

/** A line for the log, if damage has begun or ended. */
function newsOf(before: ReplicaCheck | undefined, now: ReplicaCheck): string | undefined {
  if (now.damage && !before?.damage) return `${keyOf(now)}: ${replicaDamageText(now.damage)}`;
  return before?.damage && !now.damage
    ? `the replicas of ${keyOf(now)} match again in the previously damaged range`
    : undefined;
}

function summaryOf(checks: readonly ReplicaCheck[], damaged: number, bytes: number): string {
  const unread = checks.filter(({ notChecked }) => notChecked).length;
  const found = damaged > 0 ? `found damage in ${countText(damaged, "stream")}` : "no damage found";
  return `verified ${formatBytes(bytes)} of replica data: ${found}${unread > 0 ? `; ${countText(unread, "stream")} not checked` : ""}`;
}
