import { asRelightError } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { clockOf, throwIfCancelled } from "../../system/context.ts";
import { endsWithin } from "../../system/ends-within.ts";
import { timestamp } from "../../system/timestamp.ts";
import type { Advice } from "../advice/advice.ts";
import { advise } from "../advice/advise.ts";
import { type ClusterSession, observersOf } from "../apply/cluster-session.ts";
import { findBackups } from "../apply/find-backups.ts";
import { usableBackups } from "../apply/usable-backups.ts";
import {
  allMadeAgain,
  type ClusterStatus,
  clusterStatus,
  isPlainlyHealthy,
  vanishedStreams,
  withLostStreams,
} from "../diagnose/cluster-status.ts";
import type { MirrorPair } from "../diagnose/differing-mirrors.ts";
import { mirrorPairs } from "../diagnose/differing-mirrors.ts";
import { type Examination, examine } from "../doctor/examine.ts";
import { checkLedger } from "../ledger/open-ledger.ts";
import { monitoringPorts } from "../observe/describe-servers.ts";
import { readClusterState } from "../observe/observe-cluster.ts";
import { defaultThresholds, noWords } from "../plan/plan-request.ts";
import { type ClusterState, clusterStateOf } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { emptyLedger } from "../state/ledger.ts";
import { mergeLedger } from "../state/merge-ledger.ts";
import type { ObservedStream } from "../state/observed-stream.ts";
import type { Regression } from "../state/regressions.ts";
import { compareMirrors } from "../verify/compare-mirrors.ts";
import {
  selectStreamsToVerify,
  type VerifiedCluster,
  type VerifyClusterOptions,
  verifyCluster,
} from "../verify/verify-cluster.ts";
import { openClusterMemory, type ProbeRequest, type RememberedProbeRequest, tellNoStreams } from "./probe-request.ts";

const lastOf = ({ state }: ObservedStream): number => knownOr(state, null)?.lastSeq ?? 0;

interface StatusRequest extends RememberedProbeRequest {
  /** Opens the backups of the cluster that `session` leads to. */
  readonly openBackups: (session: ClusterSession) => Promise<BackupSources>;
}

export interface BackupSources {
  /** Directories. */
  readonly backups: readonly string[];
  readonly repository: Repository | undefined;
}

interface ReadStatus {
  readonly status: ClusterStatus;
  readonly clusterState: ClusterState;
  /** null: all is well, or too little was seen. */
  readonly advice: Advice | null;
}

/** A status waits no longer for backups: their store may be down too. */
const backupsMs = 15_000;

/** undefined: the backups cannot be read, and a notice has said so. */
async function withoutFailing<Result>(work: Promise<Result>, request: StatusRequest): Promise<Result | undefined> {
  try {
    if (await endsWithin(work, backupsMs, request)) return await work;
    request.onNotice({ text: "timed out reading the backups, continuing without them" });
  } catch (error) {
    throwIfCancelled(request);
    const { message, hint } = asRelightError(error);
    request.onNotice({ text: `continuing without backups: ${message}`, hint });
  }
  return undefined;
}

/** Probes again only when something is wrong. Throws what connecting and reading the ledger throw. */
export async function readClusterStatus(request: StatusRequest): Promise<ReadStatus> {
  const { ledger, once, signal, clock, onWait, onNotice } = request;
  await checkLedger(ledger);
  await using session = await request.connect();
  const isCluster = session.system?.info?.cluster !== undefined;
  const sources = isCluster ? await withoutFailing(request.openBackups(session), request) : undefined;
  const memory = await openClusterMemory(ledger, session, onNotice, sources?.repository);
  const known = session.system ? memory.before : undefined;
  // Without the repository, the ledger may be that of another cluster with the same names.
  const madeAgain = (clusterState: ClusterState): readonly Regression[] =>
    known && sources?.repository ? allMadeAgain(known, clusterState) : [];
  // Without its account's credential, only a second probe shows whether a mirror is ahead.
  const isUnsure = ({ mirror, origin }: MirrorPair): boolean =>
    mirror.answer.kind === "not-asked" && lastOf(mirror) > lastOf(origin);
  const enough = (first: ClusterState["later"]): boolean =>
    once ||
    (isPlainlyHealthy(first, known) &&
      !mirrorPairs(first).some(isUnsure) &&
      madeAgain(clusterStateOf(first)).length === 0);
  const clusterState = await readClusterState({
    ...observersOf(session),
    ledger: known,
    enough,
    onWait,
    signal,
    clock,
  });
  const merged = await memory.remember(clusterState);
  await tellNoStreams(session, clusterState, onNotice);
  const vanished = known === undefined ? [] : vanishedStreams(known, clusterState);
  const mirrors = await compareMirrors(clusterState, { ...observersOf(session), signal });
  const status = withLostStreams(clusterStatus(clusterState, known, vanished, mirrors), madeAgain(clusterState));
  if (!isCluster || status.light === "green" || clusterState.earlier === null)
    return { status, clusterState, advice: null };
  const found = sources && (await withoutFailing(findBackups(sources.backups, sources.repository), request));
  const advice = advise({
    clusterState,
    ledger: merged ?? mergeLedger(known ?? emptyLedger, clusterState),
    backups: found ? (await usableBackups(found, clusterState.later, { signal })).backups : [],
    words: noWords,
    thresholds: defaultThresholds,
    now: timestamp(request),
  });
  return { status, clusterState, advice };
}

interface ExamineRequest extends RememberedProbeRequest {
  /** Backups to examine, too. */
  readonly backups: readonly string[] | undefined;
  /** A repository whose last backups count too. */
  readonly repository?: Repository | undefined;
  /** Read so many messages of each stream on every replica. */
  readonly sample: number | undefined;
  /** Called before unproven archives are read, which can take long. */
  readonly onReading: (backups: number, bytes: number) => void;
  /** Called before the replicas are read. */
  readonly onSample: (messages: number) => void;
}

/** Finds what is wrong with a cluster. Throws what connecting and reading the ledger and the backups throw. */
export async function examineCluster(
  request: ExamineRequest,
): Promise<{ readonly examination: Examination; readonly clusterState: ClusterState }> {
  const { ledger, once, backups, sample, signal, clock, onWait, onNotice, onReading } = request;
  await checkLedger(ledger);
  const found = (backups || request.repository) && (await findBackups(backups ?? [], request.repository));
  await using session = await request.connect();
  const observers = observersOf(session);
  const memory = await openClusterMemory(ledger, session, onNotice);
  const clusterState = await readClusterState({
    ...observers,
    ledger: memory.before,
    enough: () => once,
    onWait,
    signal,
    clock,
  });
  await tellNoStreams(session, clusterState, onNotice);
  await memory.remember(clusterState);
  const usable = found && (await usableBackups(found, clusterState.later, { all: true, signal, onReading }));
  for (const text of usable?.refused ?? []) onNotice({ text: `skipped an unusable backup: ${text}` });
  if (sample !== undefined) request.onSample(sample);
  const reading = { ...observers, clusterState, streams: [], deep: true, sample, signal };
  const verified = sample === undefined ? undefined : await verifyCluster(reading);
  const examination = examine(clusterState, {
    now: new Date(clockOf(request).now()).toISOString(),
    ledger: memory.before,
    backups: usable?.backups,
    mirrors: await compareMirrors(clusterState, { ...observers, signal }),
    verified: verified?.streams,
    monitoring: session.system && (await monitoringPorts(session.system, clusterState.later)),
  });
  return { examination, clusterState };
}

type CompareRequest = ProbeRequest & Omit<VerifyClusterOptions, "clusterState" | "account" | "others">;

interface ComparedReplicas {
  readonly result: VerifiedCluster;
  readonly clusterState: ClusterState;
  /** No stream was seen, and perhaps only because the credentials are wrong. */
  readonly isEmpty: boolean;
}

/** Probes a cluster and verifies its streams. Throws what connecting and {@link verifyCluster} throw. */
export async function compareReplicas(request: CompareRequest): Promise<ComparedReplicas> {
  const { connect, onWait, onNotice, ...typed } = request;
  await using session = await connect();
  const options = { ...typed, streams: typed.streams.map((one) => session.names?.streamOf(one) ?? one) };
  const observers = observersOf(session);
  const clusterState = await readClusterState({
    ...observers,
    enough: (first) => {
      // Throws for an unknown name, before the wait.
      const chosen = selectStreamsToVerify(first, options.streams);
      // Only counters that are compared have to settle.
      return options.deep || chosen.every(({ peers }) => isKnown(peers) && peers.length === 1);
    },
    onWait,
    signal: options.signal,
    clock: options.clock,
  });
  const result = await verifyCluster({ ...options, ...observers, clusterState });
  return { result, clusterState, isEmpty: await tellNoStreams(session, clusterState, onNotice) };
}
