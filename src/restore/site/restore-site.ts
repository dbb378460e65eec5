import { RelightError } from "../../errors.ts";
import { withCure } from "../../hints/released-field.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { timestamp } from "../../system/timestamp.ts";
import { toRestoreError } from "../job/restore-result.ts";
import { runTasks } from "../job/schedule.ts";
import type { Refusal } from "../plan/restore-plan.ts";
import { compareSite } from "./compare-site.ts";
import { listLeftOut, listRemainders } from "./list-remainders.ts";
import { type PlannedSite, planSite } from "./plan-site.ts";
import { Resolvers } from "./resolvers.ts";
import type { RestoredSite } from "./restored-site.ts";
import { failedOutcome, runStep } from "./run-step.ts";
import { readSiteLosses } from "./site-loss-report.ts";
import { isChanging, isSent, type PlannedAccount, type SitePlan } from "./site-plan.ts";
import { type RestoreSiteOptions, SiteRun, type SiteStreamResult } from "./site-run.ts";
import type { SiteStream } from "./site-streams.ts";
import { Tally } from "./tally.ts";

export type { RestoreSiteOptions, SiteStreamResult };

/**
 * A step restores some streams of one account. Small steps run concurrently, with few streams each to bound memory. A
 * step with many streams or a large one runs alone, at the default concurrency.
 */
const small = { steps: 3, streamsEach: 3, maxStreams: 32 };
const largeBytes = 8 * 1024 * 1024;

/**
 * Restores a site: first the account JWTs, then the streams, with origins before their mirrors and sources. A failed
 * account or stream does not stop the others. Repeating the call, on any host, resumes an interrupted run.
 *
 * Throws USAGE, CANCELLED if the plan is declined, and the errors of the system account and the repository.
 */
export async function restoreSite(access: SiteAccess, options: RestoreSiteOptions): Promise<RestoredSite> {
  const run = new SiteRun(access, options);
  const startedAt = timestamp(options);
  const planned = await planSite(run);
  const { plan } = planned;
  const leftOut = listLeftOut(planned);
  options.onPlan?.(plan, leftOut);
  const lacksCapacity = !plan.fits && !run.choices.whatFits;
  if (run.choices.dryRun || lacksCapacity) {
    return {
      plan,
      isCarriedOut: false,
      pushed: [],
      toPushAgain: [],
      failedAccounts: [],
      results: [],
      comparison: undefined,
      remainders: leftOut,
    };
  }
  if (isChanging(plan) && options.agree && !(await options.agree(plan)))
    throw new RelightError("CANCELLED", "cancelled, nothing was changed");

  const { pushed, failures } = await pushAccounts(run, plan);
  const tally = new Tally(plan, options);
  settleUnrestorable(planned, failures, tally);
  await restoreSteps(run, planned, tally);

  const availableAccounts = plan.accounts.filter(({ target }) => !failures.has(target));
  const isAvailable = (origin: SiteStream): boolean => tally.outcomeOf(origin)?.status !== "failed";
  const outcome = {
    failedAccounts: plan.accounts.flatMap(({ target, name }) =>
      failures.has(target) ? [{ name, error: failures.get(target) as RelightError }] : [],
    ),
    results: [...tally.results.values()],
    comparison: options.signal?.aborted
      ? undefined
      : await compareSite(run, availableAccounts, tally.compared, isAvailable),
  };
  // The interrupted run may have pushed these JWTs from the backup.
  const pushedEarlier =
    options.continues === undefined ? [] : availableAccounts.filter((account) => hasStoredJwt(run, planned, account));
  const toPushAgain = [...new Set([...pushed, ...pushedEarlier.map(({ name }) => name)])];
  const remainders = listRemainders(planned, outcome);
  const lossReport = await readSiteLosses(run, planned, tally, startedAt);
  return { plan, isCarriedOut: true, pushed, toPushAgain, ...outcome, remainders, lossReport };
}

/** Reports the streams that the plan refuses or skips, and those whose account could not be restored. */
function settleUnrestorable(planned: PlannedSite, failures: ReadonlyMap<string, RelightError>, tally: Tally): void {
  for (const { key, account, action, refusals } of planned.plan.streams) {
    const error = action === "refuse" ? refusalError(refusals) : failures.get(splitIdentity(account).account);
    const stream = planned.streams.get(key) as SiteStream;
    if (error) tally.settle(stream, failedOutcome(error));
    else if (action === "skip") tally.settle(stream, { status: "skipped", messages: 0, notes: [] });
  }
}

const hasStoredJwt = (run: SiteRun, { survey }: PlannedSite, { id, target, action }: PlannedAccount): boolean =>
  action === "keep" && id === target && id !== survey.systemAccount && run.hasResolvers && run.jwts.has(id);

function refusalError(refusals: readonly Refusal[]): RelightError {
  const code = refusals.some((refusal) => refusal.code === "exists") ? "STREAM_EXISTS" : "RESTORE_REFUSED";
  const text = refusals.map((refusal) => refusal.text).join("; ");
  const hint = refusals.map(({ hint }) => hint).join(" ");
  return new RelightError(code, text, { context: { refusals: refusals.map(withCure) }, hint });
}

/** The resolvers are asked again, because somebody may have pushed a newer JWT since the plan was made. */
async function pushAccounts(
  run: SiteRun,
  plan: SitePlan,
): Promise<{ pushed: string[]; failures: Map<string, RelightError> }> {
  const resolvers = run.hasResolvers ? await Resolvers.ask(run.link, run) : undefined;
  const pushed: string[] = [];
  const failures = new Map<string, RelightError>();
  for (const { target, name, action, refusal } of plan.accounts) {
    const jwt = run.jwts.get(target);
    try {
      if (action === "refuse" && refusal) throw refusalError([refusal]);
      const isNeeded = action === "push" || (resolvers?.lacking(target).length ?? 0) > 0;
      if (jwt && isNeeded && (await resolvers?.push(target, jwt))) pushed.push(name);
    } catch (error) {
      run.options.signal?.throwIfAborted();
      failures.set(target, toRestoreError(error, undefined));
    }
  }
  return { pushed, failures };
}

/** Turns each step into a task for the streams that have no result yet. */
function stepTasks(run: SiteRun, { plan, streams }: PlannedSite, tally: Tally) {
  const { parallel } = run.choices;
  const transferBytes = new Map(plan.streams.map((stream) => [stream.key, isSent(stream) ? stream.bytes : 0]));
  return plan.steps.map((step, index) => {
    const stepStreams = step.streams.map((key) => streams.get(key) as SiteStream);
    const pending = stepStreams.filter((stream) => !tally.outcomeOf(stream));
    const hasLargeStream = pending.some(({ key }) => (transferBytes.get(key) ?? 0) > largeBytes);
    const runsAlone = hasLargeStream || pending.length > small.maxStreams || parallel !== undefined;
    const priorities = stepStreams.map((stream) => run.priorityOf(stream));
    return {
      key: String(index),
      after: step.after.map(String),
      // A server may crash if two restores of one account overlap.
      account: step.account,
      priority: priorities.reduce((highest, priority) => Math.max(highest, priority), Number.MIN_SAFE_INTEGER),
      weight: runsAlone ? small.steps : 1,
      streams: pending,
      parallel: runsAlone ? parallel : small.streamsEach,
    };
  });
}

async function restoreSteps(run: SiteRun, planned: PlannedSite, tally: Tally): Promise<void> {
  const { signal } = run.options;
  // It counts streams instead of bytes.
  const garbage = new GarbageNudge({ everyBytes: 10 });
  const isPending = (stream: SiteStream): boolean => !tally.outcomeOf(stream);
  const fail = (streams: readonly SiteStream[], error: unknown): void => {
    for (const stream of streams)
      if (isPending(stream)) tally.settle(stream, failedOutcome(toRestoreError(error, signal)));
  };
  await runTasks(stepTasks(run, planned, tally), {
    capacity: small.steps,
    waitFor: ({ streams }) => awaitOtherShards(run, streams)?.catch((error: unknown) => fail(streams, error)),
    work: async ({ streams, parallel }) => {
      const pending = streams.filter(isPending);
      if (signal?.aborted) fail(pending, signal.reason);
      else if (pending.length > 0) await runStep(run, { streams: pending, parallel }, tally);
      garbage.used(pending.length);
    },
  });
}

/** Waits for the origins that other shards restore. Undefined if there are none. */
function awaitOtherShards(run: SiteRun, streams: readonly SiteStream[]): Promise<void> | undefined {
  const links = streams.flatMap(({ origins }) => origins).filter(({ origin }) => origin.isMeant && !run.isOwn(origin));
  if (links.length === 0) return undefined;
  const wait = async (): Promise<void> => {
    for (const { origin } of links) await run.options.part?.before?.(origin.key);
  };
  return wait();
}
