import { randomUUID } from "node:crypto";
import type { Context } from "../../system/context.ts";
import { FileLock } from "../../system/files/file-lock.ts";
import { timestamp } from "../../system/timestamp.ts";
import { nameList } from "../../text/text.ts";
import { AuditLog } from "../apply/audit-log.ts";
import { ClusterObserver } from "../apply/cluster-observer.ts";
import { performStep } from "../apply/perform-step.ts";
import type { RecoveryOptions, RecoveryRequest, StepRecord } from "../apply/recovery-request.ts";
import { livingPeers } from "../diagnose/diagnose-stream.ts";
import { recoveryPlaces } from "../ledger/find-ledger-path.ts";
import { mergeLedgerFile, readLedgerFile } from "../ledger/ledger-file.ts";
import { defaultGapMs } from "../observe/observe-cluster.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { defaultThresholds, noWords, type PlanRequest } from "../plan/plan-request.ts";
import { clusterStateOf, type ObservedStream, type Probe } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { emptyLedger } from "../state/ledger.ts";
import { type ChangeOutcome, changeFormat } from "./change-outcome.ts";
import type { ChangePlan, StreamChange } from "./group-facts.ts";
import { planChange } from "./plan-change.ts";

export interface ChangeStreamRequest extends Pick<RecoveryRequest, "tool" | "ledger" | "audit"> {
  readonly change: StreamChange;
  readonly account: NonNullable<RecoveryRequest["account"]>;
  /** A connection of the system account. Without it, the planner refuses changes that it cannot judge. */
  readonly system: RecoveryRequest["system"] | undefined;
  /** Make the change despite all blockers. */
  readonly force: boolean;
  /** Only make the plan. */
  readonly dryRun: boolean;
  /** The time between the two probes, in ms. Default: 12 s, or 2 s for a step-down, which cannot lose data. */
  readonly gapMs?: number | undefined;
  /** Asked once before the change is made. Default: yes. */
  readonly confirm?: ((plan: ChangePlan) => Promise<boolean>) | undefined;
}

const lightGapMs = 2_000;
/** The most step-downs. A group may elect the same leader again. */
const elections = 4;

/**
 * Changes the group of one stream. Probes twice, refuses a change that would lose data or stay incomplete, makes the
 * change, and waits for its effect. Throws STREAM_NOT_FOUND, USAGE (the server has no replica), LOCKED, FILE_SYSTEM,
 * and CANCELLED before the request is sent.
 */
export async function changeStream(
  request: ChangeStreamRequest,
  options: RecoveryOptions = {},
): Promise<ChangeOutcome> {
  const { change, account, system, force } = request;
  const places = recoveryPlaces(request.ledger);
  await using _ = await FileLock.take(places.lock, { waitMs: 0, what: "recovery of this cluster" });
  const observer = new ClusterObserver({ account, system, ledger: request.ledger }, options);
  const planned = await plan(options, request, observer);
  const changePlan = planChange(planned, change, versionOf(account));
  const { step, blockers } = changePlan;
  const forced = force && blockers.length > 0;
  const outcome = (
    status: ChangeOutcome["status"],
    summary: string,
    record: StepRecord | null = null,
  ): ChangeOutcome => ({
    ...changeFormat,
    status,
    summary,
    step,
    blockers,
    forced,
    record,
    left: [],
    audit: record === null ? null : (request.audit ?? places.audit),
  });
  if (blockers.some(({ code }) => code === "leads-already")) return outcome("nothing", `${blockers[0]?.text}.`);
  if (blockers.length > 0 && !force) return outcome("refused", `No changes were made. Reason: ${blockers[0]?.text}.`);
  if (request.dryRun) return outcome("planned", `Dry run: ${step.why}.`);
  if (request.confirm && !(await request.confirm(changePlan)))
    return outcome("declined", "Aborted. No changes were made.");
  const log = await AuditLog.open(options, request.audit ?? places.audit, randomUUID());
  for (let attempt = 1; ; attempt++) {
    const { record, error } = await performStep(step, {
      // A step-down only needs the stream's account. Without the system account, all other changes were refused above.
      request: { ...request, system: system ?? account.api.connection },
      options,
      planned,
      observer,
      log,
      newBackups: places.newBackups,
    });
    if (error?.code === "CANCELLED")
      return outcome(
        "cancelled",
        "The change was requested, but its result is unknown. To check, run: relight cluster status",
        record,
      );
    if (error !== null) return outcome("failed", `${error.message}.`, record);
    const leader = leaderNow(observer, step);
    const missed = missedLeader(step, leader, planned);
    const left = missingReplicas(observer, step);
    if (missed === null) return { ...outcome("done", summaryOf(step, leader, record), record), left };
    if (attempt === elections) return outcome("failed", missed, record);
  }
}

const versionOf = ({ api }: ChangeStreamRequest["account"]): string | undefined => api.connection.info?.version;

async function plan(
  context: Context,
  { change, ledger, system, gapMs }: ChangeStreamRequest,
  observer: ClusterObserver,
): Promise<PlanRequest> {
  const asked = { backups: [], words: noWords, thresholds: defaultThresholds };
  // Reports wrong names before the wait for the second probe.
  const first = clusterStateOf(await observer.probe());
  planChange({ ...asked, clusterState: first, ledger: emptyLedger, now: first.later.takenAt }, change);
  const clusterState = await observer.clusterState(gapMs ?? (change.verb === "step-down" ? lightGapMs : defaultGapMs));
  // Without the system account, the cluster state is incomplete and must not be added to the ledger.
  const known = system ? await mergeLedgerFile(ledger, clusterState) : ((await readLedgerFile(ledger)) ?? emptyLedger);
  return { ...asked, clusterState, ledger: known, now: timestamp(context) };
}

/** The step's stream in a probe. */
function streamIn(probe: Probe | undefined, { target }: PlanStep): ObservedStream | undefined {
  const account = probe?.accounts.find(({ name }) => name === target.account);
  return account?.streams.find(({ name }) => name === target.stream);
}

/** The leader of the step's stream in the last probe. */
function leaderNow({ last }: ClusterObserver, step: PlanStep): string | null {
  const stream = streamIn(last, step);
  return stream === undefined ? null : knownOr(stream.leader, null);
}

/** The missing replicas of the stream. A new replica may be on a server that does not answer. */
function missingReplicas({ last }: ClusterObserver, step: PlanStep): readonly string[] {
  const stream = streamIn(last, step);
  if (step.kind === "step-down" || !last || !stream || !isKnown(stream.config)) return [];
  const { alive, down } = livingPeers(stream, last);
  const { replicas } = stream.config;
  if (down.length === 0 && alive.length >= replicas) return [];
  const dead = down.length > 0 ? ` (${nameList(down)} ${down.length === 1 ? "is" : "are"} not responding)` : "";
  return [
    `${stream.name} has ${alive.length} of ${replicas} replicas online${dead}. ` +
      "For the next step, run: relight cluster plan",
  ];
}

/** Why a step-down did not lead to the intended leader. Null if it did. */
function missedLeader(step: PlanStep, leader: string | null, { clusterState }: PlanRequest): string | null {
  if (step.kind !== "step-down") return null;
  const before = streamIn(clusterState.later, step);
  const { preferred } = step.arguments;
  if (preferred !== null)
    return leader === preferred
      ? null
      : `Expected ${preferred} to become the leader, but ${leader ?? "no server"} was elected.`;
  return before && leader === knownOr(before.leader, null)
    ? `The leader did not change: ${leader} was re-elected ${elections} times.`
    : null;
}

function summaryOf(step: PlanStep, leader: string | null, { seconds }: StepRecord): string {
  const took = `verified in ${seconds.toFixed(1)} s`;
  const { stream, server } = step.target;
  switch (step.kind) {
    case "step-down":
      return `${leader} is now the leader of ${stream} (${took}).`;
    case "move":
      return `Moved ${stream} and its data off ${server} (${took}).`;
    default:
      return `Removed the replica of ${stream} from ${server} (${took}).`;
  }
}
