import { RelightError } from "../../errors.ts";
import { originInHeaders } from "../../jetstream/copies/source-positions.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import { pause } from "../../system/until.ts";
import { watchOf } from "../job/await-workers.ts";
import { hasFaults, toRestoreError } from "../job/restore-result.ts";
import type { RunOptions } from "../job/run-options.ts";
import { foldedRemarks } from "../merge/report/many-merges.ts";
import { notesWithFaults } from "../plan/fault.ts";
import type { LossReport } from "../plan/loss-report.ts";
import { codedRemarks, withRemarkCodes } from "../plan/remarks.ts";
import type { RestoreTarget, StreamRestoreEvent } from "../plan/restore-plan.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { restoreMissing, type WantedStream } from "../restore-missing.ts";
import type { StreamRestoreResult } from "../restore-streams.ts";
import { OtherAccounts } from "./other-accounts.ts";
import { afterOrigin } from "./other-origins.ts";
import { streamPlanWarnings } from "./plan-streams.ts";
import type { SiteRun, SiteStreamResult } from "./site-run.ts";
import { mayPass } from "./site-run.ts";
import type { SiteStream } from "./site-streams.ts";

export type StreamOutcome = Omit<SiteStreamResult, "key" | "account" | "stream" | "name" | "target" | "source">;

interface StepWork {
  readonly streams: readonly SiteStream[];
  /** See `Choices.parallel`. */
  readonly parallel: number | undefined;
}

/** How a step reads the results of other steps, and reports its own. */
export interface StepContext {
  outcomeOf(stream: SiteStream): StreamOutcome | undefined;
  settle(stream: SiteStream, outcome: StreamOutcome): void;
  report(stream: SiteStream, lossReport: LossReport): void;
  onEvent(stream: SiteStream, event: StreamRestoreEvent): void;
}

/** The number of attempts per stream, in a first run and in one that resumes an interrupted run. */
const tries = { first: 2, continued: 6 };

export const failedOutcome = (error: RelightError): StreamOutcome => ({
  status: "failed",
  messages: 0,
  notes: [],
  error,
});

/**
 * Runs one step of a site restore: some streams of one account. Each gets a result, and transient errors are retried.
 */
export async function runStep(run: SiteRun, { streams, parallel }: StepWork, context: StepContext): Promise<void> {
  const { signal, continues } = run.options;
  const maxAttempts = continues === undefined ? tries.first : tries.continued;
  let pending = streams;
  for (let attempt = 1; pending.length > 0; attempt++) {
    const toRetry = new Set<SiteStream>();
    const workerWatches: Promise<unknown>[] = [];
    const settleOrRetry = (stream: SiteStream, outcome: StreamOutcome): void => {
      const watch = watchOf(outcome.detail);
      if (watch) workerWatches.push(watch.findings);
      if (attempt < maxAttempts && mayPass(outcome.error)) toRetry.add(stream);
      else context.settle(stream, outcome);
    };
    let hasConnected = false;
    try {
      if (attempt > 1) await pause(run.options, timings.cutOffRestoreUnseen.withinMs);
      const session = await run.openWhenReady(streams[0]?.account ?? "", streams);
      await using resources = new ResourceStack();
      resources.defer(() => closeAfterWatches(session, workerWatches));
      hasConnected = true;
      if (attempt > 1) await run.readRecords();
      await restoreOnce(run, session, { streams: pending, parallel }, { ...context, settle: settleOrRetry });
    } catch (error) {
      const unsettled = pending.filter((stream) => !toRetry.has(stream) && !context.outcomeOf(stream));
      // `openWhenReady` has its own retries, so a failure to connect is final.
      const settle = hasConnected ? settleOrRetry : context.settle;
      for (const stream of unsettled) settle(stream, failedOutcome(toRestoreError(error, signal)));
    }
    pending = [...toRetry];
  }
}

/** Watches of workers need the session but must not delay the next step, so it then closes in the background. */
async function closeAfterWatches(
  session: Session & AsyncDisposable,
  watches: readonly Promise<unknown>[],
): Promise<void> {
  const closing = Promise.all(watches).then(() => session[Symbol.asyncDispose]());
  if (watches.length > 0) closing.catch(() => {});
  else await closing;
}

function restoreOnce(
  run: SiteRun,
  session: Session,
  { streams, parallel }: StepWork,
  context: StepContext,
): Promise<void> {
  const { signal, clock, continues } = run.options;
  const account = streams[0]?.account ?? "";
  const wanted = streams.map((siteStream): WantedStream & { readonly siteStream: SiteStream } => ({
    ...run.backedUp(session, siteStream),
    siteStream,
    sources: () => siteStream.states.map((state) => run.sourceOf(state)),
    isRecorded: ({ created }) =>
      run.restoresOf(siteStream).some(({ after }) => Date.parse(after.created) === Date.parse(created)),
    admit: (action, target) =>
      action === "merge" ? requireOrigins(run, siteStream, target, context) : requireSameOrigins(siteStream, context),
    settle: (result) => context.settle(siteStream, result.status === "failed" ? failedOutcome(result.error) : result),
    report: (lossReport) => context.report(siteStream, lossReport),
  }));
  return restoreMissing(session, {
    signal,
    clock,
    streams: wanted,
    choices: { ...run.choices, parallel },
    isContinued: continues !== undefined,
    observe: (isFirst) => (isFirst ? run.observeSettled(session, account, streams) : run.observe(session, account)),
    optionsOf: (batch, action) => {
      const batchStreams = batch.map(({ siteStream }) => siteStream);
      return openRestoreOptions(run, batchStreams, action, context);
    },
  });
}

/** The options for one batch. They own the sessions to copies in other accounts, so the caller must dispose of them. */
async function openRestoreOptions(
  run: SiteRun,
  streams: readonly SiteStream[],
  action: "create" | "merge",
  context: StepContext,
): Promise<Omit<RunOptions, "choices"> & AsyncDisposable> {
  const { signal, clock, repository, isRecorded = true, tool, onUnrecorded } = run.options;
  const byName = new Map(streams.map((siteStream) => [siteStream.stream, siteStream]));
  await using closeOnError = new ResourceStack();
  const elsewhere = closeOnError.use(
    new OtherAccounts(run, streams, (siteStream) => context.outcomeOf(siteStream) !== undefined),
  );
  await elsewhere.look(action === "merge");
  closeOnError.move();
  return {
    tool,
    signal,
    clock,
    onUnrecorded,
    // The session was opened by the name of the account that the site's plan has chosen.
    accountChoice: "flag",
    repository: action === "merge" || isRecorded ? repository : undefined,
    shared: { elsewhere, restored: restoredOrigins(streams, context) },
    agree: async (plans) => {
      const nameOf = (stream: string): string => byName.get(stream)?.name ?? stream;
      const warnings = foldedRemarks(plans.map((plan) => [nameOf(plan.stream), streamPlanWarnings(plan), plan]));
      for (const warning of warnings) run.options.onWarning?.(warning);
      return true;
    },
    onEvent: (event) => {
      const siteStream = byName.get(event.kind === "planned" ? event.plan.stream : event.stream);
      if (siteStream) context.onEvent(siteStream, event);
    },
    onResult: (result) => {
      const siteStream = byName.get(result.stream);
      if (siteStream) context.settle(siteStream, toStreamOutcome(result, run.takenAway.get(siteStream)));
    },
    [Symbol.asyncDispose]: () => elsewhere[Symbol.asyncDispose](),
  };
}

/**
 * Lists the origins that were restored. Their creation time may have changed, and their copies must not take them for
 * new streams. Any position of a copy is valid, because an origin resumes above all that its copies have stored.
 */
function restoredOrigins(streams: readonly SiteStream[], { outcomeOf }: StepContext): Map<string, number> {
  const isDifferentStream = (origin: SiteStream): boolean =>
    outcomeOf(origin)?.status === "skipped" || outcomeOf(origin)?.error?.code === "STREAM_EXISTS";
  const links = streams.flatMap(({ origins }) => origins).filter(({ origin }) => !isDifferentStream(origin));
  return new Map(
    links.map(({ source }) => [source.external ? originInHeaders(source) : source.name, Number.MAX_SAFE_INTEGER]),
  );
}

/**
 * Refuses to create a copy if an application has created a different stream under its origin's name since planning.
 */
function requireSameOrigins({ origins }: SiteStream, { outcomeOf }: StepContext): void {
  const link = origins.find(({ origin, isCertain }) => isCertain && outcomeOf(origin)?.error?.code === "STREAM_EXISTS");
  if (!link) return;
  const { text, hint } = afterOrigin(link.origin);
  throw new RelightError("RESTORE_REFUSED", text, { hint });
}

/**
 * Refuses to merge an existing copy if its origin has failed: only the origin's merge determines the new sequences.
 */
function requireOrigins(run: SiteRun, siteStream: SiteStream, target: RestoreTarget, { outcomeOf }: StepContext): void {
  const origin = siteStream.origins.find((link) => outcomeOf(link.origin)?.status === "failed")?.origin;
  if (!origin) return;
  const hasLiveData =
    targetStreams(target).byName.has(siteStream.stream) || run.isMerging(siteStream) || run.takenAway.has(siteStream);
  if (!hasLiveData) return;
  throw new RelightError("RESTORE_REFUSED", `cannot merge this stream until its origin ${origin.name} is restored`, {
    hint: "Fix the error for the origin stream, then rerun this command. No messages were lost.",
  });
}

/** `savedIn`: the stream's safety snapshot, if the merge of its origin had to delete it. */
export function toStreamOutcome(detail: StreamRestoreResult, savedIn: string | undefined): StreamOutcome {
  if ("error" in detail) return { ...failedOutcome(detail.error), detail };
  if (detail.status !== "restored")
    return { status: "back", messages: detail.plan.expected.messages, notes: [], detail };
  const { info, outcome, safetySnapshot = savedIn } = detail.done;
  // On a running site, publishers and origins are expected to add messages.
  const notes = [
    ...streamPlanWarnings(detail.plan),
    ...notesWithFaults(outcome).filter((text) => text !== outcome.arrivedNote),
  ];
  const restored: StreamOutcome = {
    status: "restored",
    messages: info.state.messages,
    notes,
    safetySnapshot,
    hasFaults: hasFaults(detail),
    detail,
  };
  return withRemarkCodes(restored, [...codedRemarks(detail.plan), ...codedRemarks(outcome)]);
}
