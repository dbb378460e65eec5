import { RelightError } from "../../errors.ts";
import { originInHeaders } from "../../jetstream/copies/source-positions.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import { pause } from "../../system/until.ts";
import { watchOf } from "../job/await-workers.ts";
import { hasFaults, known } from "../job/restore-result.ts";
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

/** What a step needs to know of the others, and what it tells. */
export interface StepContext {
  outcomeOf(stream: SiteStream): StreamOutcome | undefined;
  settle(stream: SiteStream, outcome: StreamOutcome): void;
  report(stream: SiteStream, lossReport: LossReport): void;
  onEvent(stream: SiteStream, event: StreamRestoreEvent): void;
}

/** How often a stream is tried: in a first run, and after a kill. */
const tries = { first: 2, continued: 6 };

export const failedOutcome = (error: RelightError): StreamOutcome => ({
  status: "failed",
  messages: 0,
  notes: [],
  error,
});

/** Restores streams of one account, and settles each of them. What fails in a way that may pass is tried again. */
export async function runStep(run: SiteRun, { streams, parallel }: StepWork, context: StepContext): Promise<void> {
  const { signal, continues } = run.options;
  let waiting = streams;
  for (let attempt = 1; waiting.length > 0; attempt++) {
    const isLast = attempt === (continues === undefined ? tries.first : tries.continued);
    const again = new Set<SiteStream>();
    const watches: Promise<unknown>[] = [];
    const settle = (stream: SiteStream, outcome: StreamOutcome): void => {
      const watch = watchOf(outcome.detail);
      if (watch) watches.push(watch.findings);
      if (!isLast && mayPass(outcome.error)) again.add(stream);
      else context.settle(stream, outcome);
    };
    let isOpen = false;
    try {
      if (attempt > 1) await pause(run.options, timings.cutOffRestoreUnseen.withinMs);
      const session = await run.openWhenReady(streams[0]?.account ?? "", streams);
      await using opened = new ResourceStack();
      opened.defer(async () => {
        const closing = Promise.all(watches).then(() => session[Symbol.asyncDispose]());
        // The watches need the session, and the next step must not wait for them.
        if (watches.length > 0) closing.catch(() => {});
        else await closing;
      });
      isOpen = true;
      if (attempt > 1) await run.readRecords();
      await restoreOnce(run, session, { streams: waiting, parallel }, { ...context, settle });
    } catch (error) {
      const open = waiting.filter((one) => !again.has(one) && !context.outcomeOf(one));
      // Opening has waited already.
      for (const one of open) (isOpen ? settle : context.settle)(one, failedOutcome(known(error, signal)));
    }
    waiting = [...again];
  }
}

function restoreOnce(
  run: SiteRun,
  session: Session,
  { streams, parallel }: StepWork,
  context: StepContext,
): Promise<void> {
  const { signal, clock, repository, isRecorded = true, tool, onUnrecorded, continues } = run.options;
  const account = streams[0]?.account ?? "";
  const wanted = streams.map((one): WantedStream & { readonly one: SiteStream } => ({
    ...run.backedUp(session, one),
    one,
    sources: () => one.states.map((state) => run.sourceOf(state)),
    isRecorded: ({ created }) =>
      run.restoresOf(one).some(({ after }) => Date.parse(after.created) === Date.parse(created)),
    admit: (action, target) =>
      action === "merge" ? requireOrigins(run, one, target, context) : requireSameOrigins(one, context),
    settle: (result) => context.settle(one, result.status === "failed" ? failedOutcome(result.error) : result),
    report: (lossReport) => context.report(one, lossReport),
  }));
  return restoreMissing(session, {
    signal,
    clock,
    streams: wanted,
    choices: { ...run.choices, parallel },
    isContinued: continues !== undefined,
    observe: (isFirst) => (isFirst ? run.observeSettled(session, account, streams) : run.observe(session, account)),
    optionsOf: async (some, action) => {
      const byName = new Map(some.map(({ one }) => [one.stream, one]));
      const own = [...byName.values()];
      await using opening = new ResourceStack();
      const elsewhere = opening.use(new OtherAccounts(run, own, (one) => context.outcomeOf(one) !== undefined));
      await elsewhere.look(action === "merge");
      opening.move();
      return {
        tool,
        signal,
        clock,
        onUnrecorded,
        // The session was opened by the name of the account that the site's plan has chosen.
        accountChoice: "flag",
        repository: action === "merge" || isRecorded ? repository : undefined,
        shared: { elsewhere, restored: restoredOrigins(own, context) },
        agree: async (plans) => {
          const remarks = plans.flatMap((plan) =>
            streamPlanWarnings(plan).map((text) => ({ stream: byName.get(plan.stream)?.name ?? plan.stream, text })),
          );
          for (const warning of foldedRemarks(remarks)) run.options.onWarning?.(warning);
          return true;
        },
        onEvent: (event) => {
          const one = byName.get(event.kind === "planned" ? event.plan.stream : event.stream);
          if (one) context.onEvent(one, event);
        },
        onResult: (result) => {
          const one = byName.get(result.stream);
          if (one) context.settle(one, toStreamOutcome(result, run.takenAway.get(one)));
        },
        [Symbol.asyncDispose]: () => elsewhere[Symbol.asyncDispose](),
      };
    },
  });
}

/**
 * The origins whose creation time may be new, so that their copies do not take them for other streams. No position in
 * them is too high, because they continue after all that the backups of their copies have seen.
 */
function restoredOrigins(streams: readonly SiteStream[], { outcomeOf }: StepContext): Map<string, number> {
  const isAnother = (origin: SiteStream): boolean =>
    outcomeOf(origin)?.status === "skipped" || outcomeOf(origin)?.error?.code === "STREAM_EXISTS";
  const links = streams.flatMap(({ origins }) => origins).filter(({ origin }) => !isAnother(origin));
  return new Map(
    links.map(({ source }) => [source.external ? originInHeaders(source) : source.name, Number.MAX_SAFE_INTEGER]),
  );
}

/** An application may have created an origin since the plan was made. */
function requireSameOrigins({ origins }: SiteStream, { outcomeOf }: StepContext): void {
  const link = origins.find(({ origin, isCertain }) => isCertain && outcomeOf(origin)?.error?.code === "STREAM_EXISTS");
  if (!link) return;
  const { text, hint } = afterOrigin(link.origin);
  throw new RelightError("RESTORE_REFUSED", text, { hint });
}

/** A live copy has to follow the new sequences of its origin, which only that origin's merge finds. */
function requireOrigins(run: SiteRun, one: SiteStream, target: RestoreTarget, { outcomeOf }: StepContext): void {
  const origin = one.origins.find((link) => outcomeOf(link.origin)?.status === "failed")?.origin;
  if (!origin || !(targetStreams(target).byName.has(one.stream) || run.isMerging(one) || run.takenAway.has(one)))
    return;
  throw new RelightError("RESTORE_REFUSED", `cannot merge this stream until its origin ${origin.name} is restored`, {
    hint: "Fix the error for the origin stream, then rerun this command. No messages were lost.",
  });
}

/** `savedIn`: the snapshot that has the stream, if it was taken away earlier. */
export function toStreamOutcome(detail: StreamRestoreResult, savedIn: string | undefined): StreamOutcome {
  if ("error" in detail) return { ...failedOutcome(detail.error), detail };
  if (detail.status !== "restored")
    return { status: "back", messages: detail.plan.expected.messages, notes: [], detail };
  const { info, outcome, safetySnapshot = savedIn } = detail.done;
  // On a site that runs, publishers and origins are expected to add messages.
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
