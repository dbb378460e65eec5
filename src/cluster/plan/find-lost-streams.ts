/**
 * Lists the streams that a recovery has to restore. `plan-losses.ts` turns them into steps.
 *
 * - A stub is whatever still holds a lost stream's name: its dead assignment, the empty placeholder that the cluster
 *   created, or a live stream that lacks the lost messages.
 * - `view.memory` has the ledger's entries. An entry's `owed` is a pending restore, recorded before Relight gave up the
 *   last replica.
 * - A stream of kind "lost" has all its replicas on dead servers. An "unplaced" one does not respond, and its servers
 *   are unknown.
 */
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { timings } from "../../jetstream/timings.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { isKnown } from "../state/known.ts";
import { type LedgerStream, type StreamLoss, streamKey } from "../state/ledger.ts";
import type { Regression } from "../state/regressions.ts";
import type { Blocker, PlanStep } from "./cluster-plan.ts";
import { isDamagedMirror, mirrorDamageText } from "./damaged-mirrors.ts";
import { type LessThanBackup, lessThanBackups } from "./less-than-backup.ts";
import { verifications, waitStep } from "./make-step.ts";
import { isNamedByOperator, type UsableBackup } from "./plan-request.ts";
import type { View } from "./view.ts";

/** A stream to be restored. */
export interface LostStream {
  readonly account: string;
  readonly name: string;
  readonly key: string;
  /** The stream that has the name now; null: there is none. */
  readonly health: StreamHealth | null;
  readonly why: string;
  readonly blockers: readonly Blocker[];
  /** A stub may hold the name. The recovery must delete it or merge into it. */
  readonly stub: boolean;
  /** The name was reused: the stream that has it now, if any, is not known to be the one that was lost. */
  readonly isNameReused?: boolean;
  /**
   * A special case of `isNameReused`: the ledger shows the recreation, and the new stream has been written to. The ledger
   * then tracks both streams, and backups must be compared with the older one.
   */
  readonly hasWrittenSuccessor?: boolean;
  /** The stream is still there, and has lost its last messages, or all. */
  readonly wentBack?: StreamLoss | undefined;
  /** The backup that shows the loss, if the ledger does not. */
  readonly shownBy?: UsableBackup;
  /** A restore of the stream was cut off. `wait`: the step that has to come first, if any. */
  readonly cutOff?: { readonly wait: PlanStep | null };
}

/** All lost streams, sorted by key. If several kinds of evidence apply to a stream, the first in this list wins. */
export function findLostStreams(view: View): readonly LostStream[] {
  const candidates = [
    ...[...view.memory.values()].map((entry) => fromInterruptedRestore(view, entry)),
    ...view.streams.map((stream) => fromDeadReplicas(view, stream) ?? fromAbandonedReplicas(view, stream)),
    ...view.regressions.map((regression) => fromRegression(view, regression)),
    ...onlyInBackups(view),
    ...lessThanBackups(view).map((shortfall) => fromLongerBackup(view, shortfall)),
    // Once a damaged mirror has copied past its old end, the ledger no longer shows a loss.
    ...view.streams.filter(isDamagedMirror).map((mirror) => lossWithStub(mirror, mirrorDamageText(mirror))),
  ];
  const losses = new Map<string, LostStream>();
  for (const loss of candidates) {
    if (loss !== null && !losses.has(loss.key)) losses.set(loss.key, loss);
  }
  return [...losses.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
}

function lossWithStub(health: StreamHealth, why: string): LostStream {
  const { account, name, key } = health;
  return { account, name, key, health, why, blockers: [], stub: true };
}

/** No running server has the stream, and no server that may have it can return. */
function fromDeadReplicas(view: View, stream: StreamHealth): LostStream | null {
  const { key, kind, group } = stream;
  if (kind !== "lost" && kind !== "unplaced") return null;
  const possibleHosts = group ?? [...view.servers.keys()];
  if (possibleHosts.some((server) => mayReturn(view, server))) return null;
  if (group !== null) return lossWithStub(stream, `all replicas of ${key} were on ${group.join(", ")}`);
  // The stream's location is unknown, so it only counts as lost if some server is.
  const hasLostServer = possibleHosts.some((server) => view.servers.get(server)?.kind === "gone");
  return hasLostServer ? lossWithStub(stream, `all replicas of ${key} were on a lost server`) : null;
}

/** Relight removed the stream's servers, and its stub has no leader yet. */
function fromAbandonedReplicas(view: View, stream: StreamHealth): LostStream | null {
  if (!isGivenUp(view, stream)) return null;
  const { key } = stream;
  const { owed: pendingRestore, servers = [] } = view.memory.get(key) ?? {};
  const removedServers = `${servers.length === 1 ? "server" : "servers"} ${servers.join(", ")}`;
  const cause = pendingRestore
    ? `${key} lost its last replica when ${pendingRestore.because}`
    : `all replicas of ${key} were on removed ${removedServers}`;
  return lossWithStub(stream, `${cause}, and only an empty placeholder stream remains`);
}

/**
 * The stream is confirmed to contain less than the ledger recorded. It no longer exists ("vanished"), was recreated
 * ("created-anew"), was rolled back ("went-back"), or was reset to sequence 0 ("emptied").
 */
function fromRegression(view: View, regression: Regression): LostStream | null {
  const { kind, account, stream: name, text, certain, loss } = regression;
  if (kind === "consumer-reset" || !certain) return null;
  const key = streamKey(account, name);
  const health = view.streamsByKey.get(key) ?? null;
  const isRestorePending = view.memory.get(key)?.owed != null;
  const isRecreated = kind === "created-anew";
  const hasBeenWrittenTo = (health?.state?.lastSeq ?? 0) > 0;
  // A pending restore is already approved, and it keeps messages that arrived in the meantime.
  const approvals = isRestorePending ? [] : approvalBlockers(view, key, regression);
  return {
    account,
    name,
    key,
    health,
    why: text,
    blockers: [...returningServerBlockers(view, key), ...approvals],
    stub: kind !== "vanished",
    isNameReused: isRecreated,
    hasWrittenSuccessor: isRecreated && hasBeenWrittenTo,
    wentBack: isRestorePending ? undefined : loss,
  };
}

function returningServerBlockers(view: View, key: string): readonly Blocker[] {
  const lastHosts = view.memory.get(key)?.servers ?? [];
  const returning = lastHosts.filter((server) => mayReturn(view, server));
  if (returning.length === 0) return [];
  return [
    {
      code: "may-come-back",
      text: `${returning.join(", ")} may still have a copy of ${key}`,
      hint: `Restart the server with its disk first, or pass ${Flag.gone} if the server is permanently lost.`,
    },
  ];
}

/** The operator must approve a restore if the change may be intentional, or the stream has new messages. */
function approvalBlockers(view: View, key: string, { kind, text }: Regression): readonly Blocker[] {
  if (isNamedByOperator(view.request.words, key)) return [];
  const hasMessages = (view.streamsByKey.get(key)?.state?.messages ?? 0) > 0;
  if (isDeletedByRelight(view, key) && !hasMessages) return [];
  const blockers: Blocker[] = [];
  // A reset to sequence 0 points to a lost disk, not to a user: a purge keeps the last sequence.
  if (kind !== "emptied") {
    blockers.push({
      code: "on-purpose",
      text: `${text}. Relight cannot tell whether this was intentional`,
      hint:
        `To restore the stream, pass ${shellCommand`--restore ${key}`}. ` +
        "If the change was intentional or you restored the stream manually, pass " +
        `${shellCommand`--accept ${key}`}.`,
    });
  }
  if (kind !== "vanished" && hasMessages) blockers.push(writtenSince(key));
  return blockers;
}

/** Only a backup shows the loss. A backup of an earlier stream with this name is restored only on request. */
function fromLongerBackup(view: View, shortfall: LessThanBackup): LostStream | null {
  const { account, name, key, health, same: isSameStream, text, backup } = shortfall;
  const isRequested = isNamedByOperator(view.request.words, key);
  if (!isSameStream && !isRequested) return null;
  const hasMessages = (health?.state?.messages ?? 0) > 0;
  const blockers = hasMessages && !isRequested ? [writtenSince(key)] : [];
  return {
    account,
    name,
    key,
    health,
    why: text,
    blockers,
    stub: health !== null,
    isNameReused: !isSameStream,
    shownBy: backup,
  };
}

const writtenSince = (key: string): Blocker => ({
  code: "written-since",
  text: `${key} lost data and then received new messages`,
  hint: `To restore the backup and keep the new messages, pass either ${shellCommand`--restore ${key}`} or ${Flag.ifExists} merge.`,
});

/**
 * Streams that the operator asks to restore and that neither the cluster nor the ledger knows: only a backup may have
 * them.
 */
function onlyInBackups(view: View): readonly LostStream[] {
  const { words, clusterState } = view.request;
  return clusterState.later.accounts.flatMap(({ name: account, inventory, streams }) => {
    if (!isKnown(inventory)) return [];
    const existingKeys = new Set(streams.map(({ name }) => streamKey(account, name)));
    const requestedKeys = words.restore.filter((key) => key.startsWith(`${account}/`));
    const unknownKeys = requestedKeys.filter((key) => !existingKeys.has(key) && !view.memory.has(key));
    return unknownKeys.map((key): LostStream => {
      const name = key.slice(account.length + 1);
      const why = `${key} was specified with ${Flag.restore} and is not in the cluster or the cluster ledger`;
      return { account, name, key, health: null, why, blockers: [], stub: false };
    });
  });
}

/**
 * Whether Relight has given up the replicas of a stream that had messages, and at most an empty, leaderless placeholder
 * remains. The recovery need not wait for that placeholder. Once it has a leader, `fromRegression` reports the loss
 * instead.
 */
export function isGivenUp(view: View, { key, leader, seen, group }: StreamHealth): boolean {
  const entry = view.memory.get(key);
  const expectedLastSeq = Math.max(entry?.counters?.lastSeq ?? 0, entry?.owed?.lastSeq ?? 0);
  if (leader !== null || seen === null || !isKnown(seen.replicas) || expectedLastSeq === 0) return false;
  const replicas = seen.replicas.filter(({ server }) => !isExcludedFromCluster(view, server));
  if (replicas.some(({ state }) => state.lastSeq !== 0)) return false;

  const lastHosts = entry?.servers ?? [];
  if (lastHosts.length > 0 && lastHosts.every((server) => wasRemovedByRelight(view, server))) return true;

  // The ledger may have no hosts, or already those of the placeholder. Then only a pending restore shows the loss.
  const isRestorePending = entry?.owed != null;
  const hasPlaceholder = replicas.length > 0;
  const mayPeerReturn = (group ?? []).some((server) => mayReturn(view, server));
  return isRestorePending && hasPlaceholder && !mayPeerReturn;
}

/** Relight removed the server from the meta group. It may have rejoined since, but without its data. */
function wasRemovedByRelight({ servers }: View, name: string): boolean {
  return servers.get(name)?.removedAt != null;
}

/** The server was removed and has not rejoined. Even if it is running, the cluster ignores the data on its disk. */
function isExcludedFromCluster(view: View, name: string): boolean {
  return wasRemovedByRelight(view, name) && view.servers.get(name)?.member === false;
}

/** The ledger shows that Relight started a restore and never finished it. */
function fromInterruptedRestore(view: View, entry: LedgerStream): LostStream | null {
  const { account, name, restoringAt } = entry;
  if (restoringAt == null) return null;
  const key = streamKey(account, name);
  const health = view.streamsByKey.get(key) ?? null;
  // Up to 2.14, a server that abandons the restore deletes whatever has the name, even a newer restore.
  const until = new Date(Date.parse(restoringAt) + timings.abandonedRestore.withinMs).toISOString();
  const why = `the restore of ${key} started at ${restoringAt} was interrupted`;
  const wait = waitStep({
    id: ["restore", key],
    target: { account, stream: name },
    why: `${why}. The server may still be processing the restore and could delete a new stream with the same name`,
    verify: verifications.streamGone,
    until,
  });
  const cutOff = { wait: until > view.request.now ? wait : null };
  return { account, name, key, health, why, blockers: [], stub: true, cutOff };
}

/** The operator asked to restore the stream, or Relight itself deleted it: nobody has to be asked. */
export function mayRestoreUnattended(view: View, key: string): boolean {
  return isNamedByOperator(view.request.words, key) || isDeletedByRelight(view, key);
}

/** Relight deleted the stream, or removed the last server that had it. */
export function isDeletedByRelight(view: View, key: string): boolean {
  const entry = view.memory.get(key);
  return entry?.owed != null || entry?.deletedAt != null || vanishedWithLastServer(view, entry);
}

/** The longest time from the probe before a removal to the probe that verified it, in ms. */
const removalMs = 60_000;

/** The stream was last seen just before Relight removed the last server that had it. */
function vanishedWithLastServer(view: View, entry: LedgerStream | undefined): boolean {
  if (entry === undefined || entry.servers.length === 0) return false;
  const removals = entry.servers.map((server) => view.servers.get(server)?.removedAt ?? null);
  if (removals.includes(null)) return false;
  const lastRemovalAt = removals.sort().at(-1) ?? entry.seenAt;
  return Math.abs(Date.parse(lastRemovalAt) - Date.parse(entry.seenAt)) <= removalMs;
}

/** Whether an unavailable server may still come back with its data. */
function mayReturn(view: View, server: string): boolean {
  const health = view.servers.get(server);
  if (health === undefined || health.removedAt !== null) return false;
  return (
    health.kind === "silent" ||
    // Unreachable from Relight, but still in contact with the meta leader.
    health.kind === "contradicted" ||
    health.kind === "starting" ||
    // JetStream is off. On a member that is a repairable fault, whereas a non-member never had it.
    (health.kind === "disabled" && health.member)
  );
}
