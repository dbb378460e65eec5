import { RelightError } from "../../errors.ts";
import { withCure } from "../../hints/released-field.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { timestamp } from "../../system/timestamp.ts";
import { known } from "../job/restore-result.ts";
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
 * Small steps share the streams that are under way, each of which holds some memory. A step with many streams or a large
 * one runs alone, as fast as the engine goes.
 */
const small = { steps: 3, streamsEach: 3, maxStreams: 32 };
const largeBytes = 8 * 1024 * 1024;

/**
 * Brings a site back: its accounts, then origins, then their copies. An account or a stream that fails does not stop the
 * others. The same call finishes a run that was killed, from any host.
 *
 * Throws USAGE, CANCELLED if nobody agrees, and the errors of the system account and the repository.
 */
export async function restoreSite(access: SiteAccess, options: RestoreSiteOptions): Promise<RestoredSite> {
  const run = new SiteRun(access, options);
  const begun = timestamp(options);
  const planned = await planSite(run);
  const { plan } = planned;
  const leftOut = listLeftOut(planned);
  options.onPlan?.(plan, leftOut);
  if (run.choices.dryRun || (!plan.fits && !run.choices.whatFits)) {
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
  for (const { key, account, action, refusals } of plan.streams) {
    const error = action === "refuse" ? errorOf(refusals) : failures.get(splitIdentity(account).account);
    const stream = planned.streams.get(key) as SiteStream;
    if (error) tally.settle(stream, failedOutcome(error));
    else if (action === "skip") tally.settle(stream, { status: "skipped", messages: 0, notes: [] });
  }
  await restoreSteps(run, planned, tally);
  const there = plan.accounts.filter(({ target }) => !failures.has(target));
  const isThere = (origin: SiteStream): boolean => tally.outcomeOf(origin)?.status !== "failed";
  const end = {
    failedAccounts: plan.accounts.flatMap(({ target, name }) =>
      failures.has(target) ? [{ name, error: failures.get(target) as RelightError }] : [],
    ),
    results: [...tally.results.values()],
    comparison: options.signal?.aborted ? undefined : await compareSite(run, there, tally.compared, isThere),
  };
  // The run that was killed may have pushed them.
  const kept = options.continues === undefined ? [] : there.filter((one) => hasStoredJwt(run, planned, one));
  const toPushAgain = [...new Set([...pushed, ...kept.map(({ name }) => name)])];
  const remainders = listRemainders(planned, end);
  const lossReport = await readSiteLosses(run, planned, tally, begun);
  return { plan, isCarriedOut: true, pushed, toPushAgain, ...end, remainders, lossReport };
}

const hasStoredJwt = (run: SiteRun, { survey }: PlannedSite, { id, target, action }: PlannedAccount): boolean =>
  action === "keep" && id === target && id !== survey.systemAccount && run.hasResolvers && run.jwts.has(id);

function errorOf(refusals: readonly Refusal[]): RelightError {
  const code = refusals.some((one) => one.code === "exists") ? "STREAM_EXISTS" : "RESTORE_REFUSED";
  const text = refusals.map((one) => one.text).join("; ");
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
      if (action === "refuse" && refusal) throw errorOf([refusal]);
      const isNeeded = action === "push" || (resolvers?.lacking(target).length ?? 0) > 0;
      if (jwt && isNeeded && (await resolvers?.push(target, jwt))) pushed.push(name);
    } catch (error) {
      run.options.signal?.throwIfAborted();
      failures.set(target, known(error, undefined));
    }
  }
  return { pushed, failures };
}

/** Restores the streams that have no result yet, step by step. */
async function restoreSteps(run: SiteRun, { plan, streams }: PlannedSite, tally: Tally): Promise<void> {
  const { signal, part } = run.options;
  const { parallel } = run.choices;
  const sizes = new Map(plan.streams.map((one) => [one.key, isSent(one) ? one.bytes : 0]));
  const garbage = new GarbageNudge({ everyBytes: 10 });
  const tasks = plan.steps.map((step, index) => {
    const all = step.streams.map((key) => streams.get(key) as SiteStream);
    const own = all.filter((one) => !tally.outcomeOf(one));
    const isLarge = own.length > small.maxStreams || own.some(({ key }) => (sizes.get(key) ?? 0) > largeBytes);
    const isAlone = isLarge || parallel !== undefined;
    const priorities = all.map((one) => run.priorityOf(one));
    return {
      key: String(index),
      after: step.after.map(String),
      // A server may crash if two restores of one account overlap.
      account: step.account,
      priority: priorities.reduce((one, other) => Math.max(one, other), Number.MIN_SAFE_INTEGER),
      weight: isAlone ? small.steps : 1,
      streams: own,
      parallel: isAlone ? parallel : small.streamsEach,
    };
  });
  const fail = (own: readonly SiteStream[], error: unknown): void => {
    for (const one of own) if (!tally.outcomeOf(one)) tally.settle(one, failedOutcome(known(error, signal)));
  };
  await runTasks(tasks, {
    capacity: small.steps,
    waitFor: ({ streams: own }) => {
      const links = own.flatMap(({ origins }) => origins).filter(({ origin }) => origin.isMeant && !run.isOwn(origin));
      if (links.length === 0) return undefined;
      const wait = async (): Promise<void> => {
        for (const { origin } of links) await part?.before?.(origin.key);
      };
      return wait().catch((error: unknown) => fail(own, error));
    },
    work: async (task) => {
      const own = task.streams.filter((one) => !tally.outcomeOf(one));
      if (signal?.aborted) fail(own, signal.reason);
      else if (own.length > 0) await runStep(run, { streams: own, parallel: task.parallel }, tally);
      garbage.used(own.length);
    },
  });
}
