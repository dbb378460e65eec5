/**
 * Builds the result of `cluster status`: a traffic light for the meta group, each server and each stream. A regression
 * is a sign that a stream or consumer has less than the ledger recorded. It is `certain` once a second probe or the
 * messages themselves confirm it.
 */
import { shellCommand } from "../../hints/shell-command.ts";
import { finishHint, unfinishedText } from "../../jetstream/unfinished-restore.ts";
import { countText, shortTextList } from "../../text/text.ts";
import { type BlindSpot, blindSpots } from "../state/blind-spots.ts";
import { allStreams, type ClusterState, clusterStateOf, type Probe, streamIn } from "../state/cluster-state.ts";
import { deletedStreams } from "../state/deleted-streams.ts";
import { isKnown, isUnknown, knownOr } from "../state/known.ts";
import { emptyLedger, type Ledger, streamKey } from "../state/ledger.ts";
import { type Regression, regressions } from "../state/regressions.ts";
import { byLight, type Light, worstLight } from "../state/status-light.ts";
import { diagnoseMeta, type MetaVerdict } from "./diagnose-meta.ts";
import { diagnoseServer, removedAndBack, type ServerVerdict } from "./diagnose-server.ts";
import { diagnoseStreams, type StreamState, type StreamVerdict, silentConsumers } from "./diagnose-stream.ts";
import { type DifferingMirror, remakeMirrorCommand } from "./differing-mirrors.ts";
import { nameForCommand } from "./name-for-command.ts";
import { differenceText, replicaDifferences } from "./replica-differences.ts";

/** The state of a stream, with other facts for a person. */
export interface StreamStatus extends Omit<StreamVerdict, "state"> {
  /** `blocked`: it takes no messages, because a restore has not ended. `leftover`: a restore has left it half-made or temporary. */
  readonly state: StreamState | "blocked" | "leftover";
  readonly light: Light;
  /** The configured number of replicas; null: not known. */
  readonly replicas: number | null;
  readonly leader: string | null;
  readonly messages: number | null;
  readonly lastSeq: number | null;
  /** Consumers that deliver nothing, because they have no leader or do not answer. */
  readonly leaderlessConsumers: readonly string[];
  /** It has certainly lost messages, although it has the same creation time. Publishers may have filled it again. */
  readonly emptied?: true;
  /** For a mirror that differs from its origin: the commands that back it up and make it again. For a blocked stream: how to finish its restore. */
  readonly hint?: string;
}

export interface ClusterStatus {
  readonly light: Light;
  readonly meta: MetaVerdict;
  readonly servers: readonly ServerVerdict[];
  /** The worst come first, then by account and name. */
  readonly streams: readonly StreamStatus[];
  /** Removed servers that are back under their old names without being members. */
  readonly returned: readonly string[];
  readonly notSeen: readonly BlindSpot[];
}

const lightByState: Readonly<Record<StreamState, Light>> = {
  healthy: "green",
  short: "yellow",
  "no-leader": "red",
  "no-quorum": "red",
  gone: "red",
  unknown: "unknown",
};

/**
 * The traffic lights for a cluster state. The ledger tells which servers were removed, and which streams hold less than
 * before. `vanished` are streams to report although the cluster does not list them, see `vanishedStreams`.
 */
export function clusterStatus(
  clusterState: ClusterState,
  ledger: Ledger = emptyLedger,
  vanished: readonly StreamVerdict[] = [],
  mirrors: readonly DifferingMirror[] = [],
): ClusterStatus {
  const { later } = clusterState;
  const losses = regressions(ledger, clusterState);
  const meta = diagnoseMeta(clusterState);
  const servers = later.servers.map((server) => diagnoseServer(server, later, ledger));
  const streams = [...diagnoseStreams(clusterState), ...vanished].map((verdict) => {
    let status = streamStatus(verdict, clusterState);
    status = withLostMessages(status, losses);
    status = withLostPositions(status, losses);
    status = withMirrorDivergence(status, mirrors);
    return withUnfinishedRestore(status, later);
  });
  // A stable sort: within one light they stay in the probe's order.
  streams.sort((a, b) => byLight(a.light, b.light));
  const light = worstLight([
    ...serverLights([meta, ...servers], later),
    ...streams.map((stream) => stream.light),
    ...inaccessibleAccountLights(later),
  ]);
  const returned = later.servers.filter((server) => {
    const rejoin = removedAndBack(server, later, ledger);
    return rejoin !== null && rejoin.kind !== "member-again";
  });
  return { light, meta, servers, streams, returned: returned.map(({ name }) => name), notSeen: blindSpots(later) };
}

/** Without system credentials, an unknown server state is expected. It is listed in `notSeen`, and sets no light. */
function serverLights(verdicts: readonly (MetaVerdict | ServerVerdict)[], { sight }: Probe): readonly Light[] {
  const hasSystemAccess = isKnown(sight.system);
  return verdicts.map(({ light }) => light).filter((light) => hasSystemAccess || light !== "unknown");
}

/** An account that could not be opened or listed may have lost streams that nobody else can see. */
function inaccessibleAccountLights({ sight, accounts }: Probe): readonly Light[] {
  const unopened = sight.unopened ?? [];
  const forbidden = accounts.filter(({ inventory }) => isUnknown(inventory) && inventory.unseen === "forbidden");
  return [...unopened.map((): Light => "yellow"), ...forbidden.map((): Light => "unknown")];
}

/** A stream that holds less than before, with the same creation time, lost messages even if its replicas are well. */
function withLostMessages(status: StreamStatus, losses: readonly Regression[]): StreamStatus {
  const loss = losses.find(({ account, stream, kind }) => {
    return account === status.account && stream === status.stream && (kind === "emptied" || kind === "went-back");
  });
  if (loss === undefined || status.light === "red") return status;
  const reason = `${loss.text}; ${status.reason}`;
  return loss.certain ? { ...status, light: "red", reason, emptied: true } : { ...status, light: "yellow", reason };
}

/** Skipped messages need action. Repeated ones, and a position that an application may have chosen, are a warning. */
function withLostPositions(status: StreamStatus, losses: readonly Regression[]): StreamStatus {
  const positionLosses = losses.filter(
    ({ account, stream, lostPosition }) => lostPosition && account === status.account && stream === status.stream,
  );
  if (positionLosses.length === 0) return status;
  const hasSkipped = positionLosses.some(
    ({ certain, lostPosition }) => certain && lostPosition?.kind === "skipped" && !lostPosition.mayBeRecreated,
  );
  const texts = shortTextList(
    positionLosses.map(({ text }) => text),
    3,
  );
  return {
    ...status,
    light: worstLight([status.light, hasSkipped ? "red" : "yellow"]),
    reason: `${texts}; ${status.reason}`,
  };
}

function withMirrorDivergence(status: StreamStatus, mirrors: readonly DifferingMirror[]): StreamStatus {
  const divergence = mirrors.find(({ account, stream }) => account === status.account && stream === status.stream);
  if (!divergence) return status;
  const hint = remakeMirrorCommand(status.stream);
  return { ...status, light: "red", reason: `the mirror has diverged: ${divergence.text}; ${status.reason}`, hint };
}

/**
 * An interrupted restore can leave a stream unusable although its replicas are healthy. If the restore is still
 * running, or the stream is unavailable anyway, only the reason is extended.
 */
function withUnfinishedRestore(status: StreamStatus, probe: Probe): StreamStatus {
  const stream = streamIn(probe, status.account, status.stream);
  if (!stream?.unfinished) return status;
  const { kind, run: restoreState } = stream.unfinished;
  const text = unfinishedText(stream.unfinished);
  const isAvailable = status.state === "healthy" || status.state === "short";
  if (restoreState === "running" || !isAvailable) return { ...status, reason: `${status.reason}; ${text}` };
  const isTemporaryStream = kind === "origin";
  const light = worstLight([status.light, restoreState === "killed" && !isTemporaryStream ? "red" : "yellow"]);
  const reason = status.light === "green" ? text : `${status.reason}; ${text}`;
  if (kind !== "blocked") return { ...status, state: "leftover", light, reason };
  return { ...status, state: "blocked", light, reason, hint: finishHint(nameForCommand(stream, probe)) };
}

export const leaderlessText = (consumers: number): string => `${countText(consumers, "consumer")} without a leader`;

function streamStatus(verdict: StreamVerdict, { earlier, later }: ClusterState): StreamStatus {
  const stream = streamIn(later, verdict.account, verdict.stream);
  const earlierStream = streamIn(earlier, verdict.account, verdict.stream);
  const counters = stream && isKnown(stream.state) ? stream.state : undefined;
  const leaderless = stream ? silentConsumers(stream, earlierStream) : [];
  const light = lightByState[verdict.state];
  const differences = stream ? replicaDifferences(earlierStream, stream) : [];
  // A working stream is still red if its consumers deliver nothing, or its replicas differ.
  const faults = [
    ...(leaderless.length > 0 ? [leaderlessText(leaderless.length)] : []),
    ...differences.map((difference) => `${difference.replica.server} ${differenceText(difference)}`),
  ];
  const turnsRed = faults.length > 0 && (light === "green" || light === "yellow");
  return {
    ...verdict,
    reason: turnsRed ? [verdict.reason, ...faults].join("; ") : verdict.reason,
    light: turnsRed ? "red" : light,
    replicas: stream && isKnown(stream.config) ? stream.config.replicas : null,
    leader: stream ? knownOr(stream.leader, null) : null,
    messages: counters?.messages ?? null,
    lastSeq: counters?.lastSeq ?? null,
    leaderlessConsumers: leaderless,
  };
}

/** Whether one probe already shows that servers and replicas are well, so that a second one is not needed. */
export function isPlainlyHealthy(probe: Probe, ledger: Ledger = emptyLedger): boolean {
  // A second probe would tell nothing new about a restore that has not ended.
  const accounts = probe.accounts.map((account) => {
    return { ...account, streams: account.streams.map(({ unfinished: _, ...stream }) => stream) };
  });
  const clusterState = clusterStateOf({ ...probe, accounts });
  return clusterStatus(clusterState, ledger, vanishedStreams(ledger, clusterState)).light === "green";
}

/**
 * Streams that the ledger knows and the cluster no longer lists, although nobody is known to have deleted them. A
 * cluster that lost all its disks looks healthy in every other way. Pure.
 */
export function vanishedStreams(ledger: Ledger, clusterState: ClusterState): readonly StreamVerdict[] {
  const { earlier, later } = clusterState;
  const deleted = deletedStreams(ledger, later);
  const listed = new Set(allStreams(later).map(({ account, name }) => streamKey(account, name)));
  const isUnexplained = (key: string): boolean => !deleted.has(key) && !listed.has(key);
  const gone = regressions(ledger, clusterState)
    .filter(({ kind, account, stream }) => kind === "vanished" && isUnexplained(streamKey(account, stream)))
    .map((regression) => goneVerdict(regression, earlier));
  const isClusterEmpty = listed.size === 0 && later.sight.allServersAnswered === true;
  return isClusterEmpty ? [...gone, ...streamsOfUnlistedAccounts(ledger, later)] : gone;
}

function goneVerdict({ account, stream, text, certain }: Regression, earlierProbe: Probe | null): StreamVerdict {
  const key = streamKey(account, stream);
  const reason = `${text}. If this was intentional, run: ${shellCommand`relight cluster plan --accept ${key}`}`;
  const settled = earlierProbe === null ? null : certain;
  return { account, stream, state: "gone", reason, down: [], behind: [], settled };
}

/** Without its account's stream list, a missing stream may be deleted or lost, so it is reported as unknown. */
function streamsOfUnlistedAccounts(ledger: Ledger, later: Probe): readonly StreamVerdict[] {
  const listedAccounts = new Set(later.accounts.filter(({ inventory }) => isKnown(inventory)).map(({ name }) => name));
  return ledger.streams
    .filter(({ account, goneOnRequestAt }) => goneOnRequestAt == null && !listedAccounts.has(account))
    .map(({ account, name: stream, seenAt }): StreamVerdict => {
      const reason =
        `not found on any server (last seen at ${seenAt}). Pass credentials for account ${account} to check ` +
        "whether the stream still exists";
      return { account, stream, state: "unknown", reason, down: [], behind: [], settled: null };
    });
}

/**
 * The regressions of recreated streams, if every stream was recreated and there are at least two. Applications do that
 * after all disks were lost. Otherwise empty, because an ordinary deployment may recreate some streams. Pure.
 */
export function allMadeAgain(ledger: Ledger, clusterState: ClusterState): readonly Regression[] {
  const losses = regressions(ledger, clusterState).filter(({ kind }) => kind === "created-anew");
  return losses.length < Math.max(2, allStreams(clusterState.later).length) ? [] : losses;
}

/** Turns the streams in `losses` red, and the cluster with them. Pure. */
export function withLostStreams(status: ClusterStatus, losses: readonly Regression[]): ClusterStatus {
  if (losses.length === 0) return status;
  const streams = status.streams.map((current): StreamStatus => {
    const loss = losses.find(({ account, stream }) => account === current.account && stream === current.stream);
    return loss ? { ...current, light: "red", reason: `${loss.text}; ${current.reason}` } : current;
  });
  return { ...status, light: "red", streams };
}
