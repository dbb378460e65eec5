/**
 * Decides whether a backup covers a stream, which is the condition for giving up its last replica. The backup is
 * compared with the baseline: the stream's counters in the ledger, from when it was last seen intact.
 *
 * `view.memory` has the ledger's entries. Before Relight gives up a last replica, it records there which backup it must
 * restore: the pending restore.
 */
import type { ServerHealth } from "../diagnose/server-health.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { StreamCounters } from "../state/cluster-state.ts";
import { type LedgerConsumer, type LedgerStream, streamKey } from "../state/ledger.ts";
import { type GivenUpStream, pendingBackup } from "../state/pending-restores.ts";
import { knownTimes } from "../state/stream-identity.ts";
import { bestBackup, hasLostMessages, type KnownStream } from "./best-backup.ts";
import type { Blocker } from "./cluster-plan.ts";
import { coverageText, lastReplicaTexts, noLostMessagesText, type Period, shortBackupHint } from "./coverage-text.ts";
import { damagedMirrorBlocker, isDamagedMirror } from "./damaged-mirrors.ts";
import type { LostStream } from "./find-lost-streams.ts";
import { mqttBlockers } from "./mqtt-blockers.ts";
import type { UsableBackup } from "./plan-request.ts";
import { serversOfKind, type View } from "./view.ts";

/** What a backup keeps of a stream if every replica is lost. */
export interface Coverage {
  /** The best proven backup; null: there is none. */
  readonly backup: UsableBackup | null;
  /** What the stream held when Relight last saw it whole; null: the ledger has never seen it. */
  readonly baseline: StreamCounters | null;
  /** The backup holds all that the ledger knows of. */
  readonly covered: boolean;
  /** It is a backup of this very stream, and not of another one with its name. */
  readonly isOwn: boolean;
  /**
   * The backup lacks nothing that is known, but Relight never saw the stream, or not since it was moved: it may have
   * had more.
   */
  readonly unsure: boolean;
  /** The operator accepts the loss (`--allow-loss`). */
  readonly released: boolean;
  /** Durable consumers that the backup lacks, or has at an earlier position than they were seen at. */
  readonly consumersBehind: readonly ConsumerBehind[];
  /**
   * Covered with every consumer, and both backup and baseline are recent. Never true if nobody knows where the stream
   * was.
   */
  readonly fresh: boolean;
  /** For a person. */
  readonly text: string;
}

export interface ConsumerBehind {
  readonly name: string;
  /** What it was seen to have acknowledged; null: nobody saw. */
  readonly ackFloor: number | null;
  /** What it has acknowledged in the backup; null: the backup has not got it. */
  readonly inBackup: number | null;
}

/**
 * Compares a stream with its best backup. If a lost stream was recreated and written to, the ledger tracks both
 * incarnations. `which` then selects the recreated stream ("last") or the original ("lost").
 */
export function coverageOf(view: View, account: string, name: string, which: "last" | "lost" = "last"): Coverage {
  const key = streamKey(account, name);
  const stream = incarnationOf(view.memory.get(key), which);
  const health = view.streamsByKey.get(key);
  const { backup, isOwn } = bestBackup(view, account, name, stream);
  const hasAllKnownMessages =
    isOwn && backup !== null && reachesKnownEnd(backup, stream) && !isBaselineOutdated(stream, health);
  const mayHaveUnknownMessages = !isEndKnown(stream, health);
  const covered = hasAllKnownMessages && !mayHaveUnknownMessages;
  const unsure = hasAllKnownMessages && mayHaveUnknownMessages;
  const unwatched = unwatchedPeriod(view, key, stream);
  const consumersBehind = findConsumersBehind(stream.consumers, backup);
  const hasEveryConsumer = consumersBehind.every(({ inBackup }) => inBackup !== null);
  const wasWatched = stream.countersAt !== null && unwatched === null && !isUnplaced(health);
  const { baseline, created } = stream;
  return {
    backup,
    baseline,
    covered,
    isOwn,
    unsure,
    consumersBehind,
    released: isLossAllowed(view, account, name),
    fresh: covered && wasWatched && hasEveryConsumer && isRecent(view, backup),
    text: coverageText(view, { account, name, created, baseline, backup, isOwn, unsure, unwatched }),
  };
}

/** What the ledger knows of one of the streams that had a name. */
interface Incarnation extends KnownStream {
  readonly created: string | null;
  /** When the baseline was seen. */
  readonly countersAt: string | null;
  readonly consumers: readonly LedgerConsumer[];
}

function incarnationOf(entry: LedgerStream | undefined, which: "last" | "lost"): Incarnation {
  const { owed: pending = null, anew: recreated } = entry ?? {};
  if (which === "last" && recreated) {
    // The entry's loss, consumers and earlier restores belong to the original.
    const { created, counters: baseline, countersAt } = recreated;
    return { created, times: knownTimes(recreated), baseline, countersAt, pending, consumers: [] };
  }
  const { created = null, counters = null, countersAt = null, consumers = [], restoredFrom = [], loss } = entry ?? {};
  // A backup belongs to the stream if it has one of these creation times.
  const creationTimes = entry?.created == null ? [] : [...knownTimes(entry), ...restoredFrom];
  return { created, times: creationTimes, baseline: counters, countersAt, pending, consumers, loss };
}

/** A pending restore only has to bring back the backup that was noted for it. */
const reachesKnownEnd = (backup: UsableBackup, { pending, baseline }: Incarnation): boolean =>
  backup.lastSeq >= (pending?.lastSeq ?? baseline?.lastSeq ?? 0);

/**
 * The ledger freezes the baseline during an unresolved rollback. If the stream then stops responding, the messages that
 * it received after the rollback are unknown.
 */
const isBaselineOutdated = ({ loss: rollback, pending }: Incarnation, health: StreamHealth | undefined): boolean =>
  rollback?.isCertain === true && pending === null && health?.state == null;

/** Whether Relight knows where the stream ended. If it was moved since it was last seen, it may have got more. */
function isEndKnown({ pending, baseline }: Incarnation, health: StreamHealth | undefined): boolean {
  // The operator agreed to a pending restore before the last replica was given up.
  if (pending !== null) return true;
  const wasMoved = health !== undefined && health.movedFrom.length > 0;
  return baseline !== null && !wasMoved;
}

/** The stream does not respond, and its servers are unknown. */
const isUnplaced = (health: StreamHealth | undefined): boolean => health?.kind === "unplaced";

/**
 * From the baseline to the death of the stream's last server. Nobody knows what was published in between, so a person
 * has to be asked. null: that was a short time, no server of the stream is silent, or there is no baseline.
 */
function unwatchedPeriod(view: View, key: string, { countersAt: from }: Incarnation): Period | null {
  const silent = possibleHosts(view, key).filter(({ silentSince }) => silentSince !== null);
  const until = silent
    .map(({ aliveUntil }) => aliveUntil)
    .sort()
    .at(-1);
  if (from === null || until === undefined) return null;
  return Date.parse(until) - Date.parse(from) <= view.request.thresholds.stuckMs ? null : { from, until };
}

/** The servers that had the stream. If nobody knows where it was, it may have been on any server that is gone. */
function possibleHosts(view: View, key: string): readonly ServerHealth[] {
  if (isUnplaced(view.streamsByKey.get(key))) return serversOfKind(view, "gone");
  return view.memory.get(key)?.servers.flatMap((name) => view.servers.get(name) ?? []) ?? [];
}

const isRecent = ({ request: { now, thresholds } }: View, { takenAt }: UsableBackup): boolean =>
  Date.parse(now) - Date.parse(takenAt) <= thresholds.freshBackupMs;

export const isLossAllowed = ({ request: { words } }: View, account: string, name: string): boolean =>
  words.released.includes(streamKey(account, name)) || words.released.includes(`${account}/*`);

/** What the ledger has to remember of a stream whose last replica is given up. */
export function givenUp(account: string, stream: string, { backup, covered, text }: Coverage): GivenUpStream {
  if (backup === null) return { account, stream, backup: null, lacks: text };
  return {
    account,
    stream,
    backup: pendingBackup(backup),
    lacks: covered ? null : text,
  };
}

function findConsumersBehind(
  remembered: readonly LedgerConsumer[],
  backup: UsableBackup | null,
): readonly ConsumerBehind[] {
  if (backup === null || backup.consumers === null) return [];
  const savedAckFloors = new Map(backup.consumers.map(({ name, ackFloor }) => [name, ackFloor]));
  return remembered.flatMap(({ name, durable, ackFloor }) => {
    const inBackup = savedAckFloors.get(name) ?? null;
    const isUpToDate = inBackup !== null && inBackup >= (ackFloor ?? 0);
    return durable && !isUpToDate ? [{ name, ackFloor, inBackup }] : [];
  });
}

/** No message is known to be missing from the backup, or the operator accepts the loss. */
const isAcceptable = ({ covered, unsure, released }: Coverage): boolean => covered || unsure || released;

/** Why a stream may not lose its last replica yet; null: it may. */
export function lossBlocker(view: View, account: string, name: string): Blocker | null {
  const coverage = coverageOf(view, account, name);
  if (isAcceptable(coverage)) return null;
  return { code: "r1-uncovered", ...lastReplicaTexts(view, streamKey(account, name), coverage.text) };
}

/** The backup that a lost stream could be restored from, and what it lacks. */
export function coverageOfLoss(view: View, loss: LostStream): Coverage {
  const { account, name, key, hasWrittenSuccessor, shownBy: backupShowingLoss, wentBack: rollback } = loss;
  const coverage = coverageOf(view, account, name, hasWrittenSuccessor ? "lost" : "last");
  // A backup with none of the rolled-back messages is as good as no backup.
  if (rollback && coverage.isOwn && coverage.backup && !hasLostMessages(coverage.backup, rollback)) {
    const text = noLostMessagesText(key);
    return { ...coverage, backup: null, covered: false, isOwn: false, unsure: false, fresh: false, text };
  }
  if (backupShowingLoss === undefined) return coverage;
  if (coverage.backup === backupShowingLoss && coverage.covered) return coverage;
  // The ledger knows only the stream that replaced the lost one. Assess this one backup without the ledger's entries.
  const backups = new Map([[name, [{ ...backupShowingLoss, account }]]]);
  const viewWithoutLedger: View = { ...view, memory: new Map(), backups };
  return coverageOf(viewWithoutLedger, account, name);
}

/** Why the stream may not be restored yet. */
export const blockersOf = (view: View, loss: LostStream, coverage: Coverage): readonly Blocker[] =>
  mqttBlockers(loss) ?? [
    ...loss.blockers,
    ...incompleteBackupBlockers(view, coverage, loss),
    ...damageBlockers(loss, coverage),
  ];

function damageBlockers({ health }: LostStream, { released }: Coverage): readonly Blocker[] {
  return health !== null && isDamagedMirror(health) && !released ? [damagedMirrorBlocker(health)] : [];
}

/**
 * A lost stream with the placement that its restore will use. A dead stream does not report its placement, so that comes
 * from its backup. The operator can override it.
 */
export function placedStream({ request }: View, { health }: LostStream, { backup }: Coverage): StreamHealth | null {
  if (health === null) return null;
  const settings = health.settings ?? backup?.settings ?? null;
  if (settings === null) return health;
  const { cluster, dropPlacement } = request.words;
  const basePlacement = dropPlacement ? null : settings.placement;
  const placement = cluster === undefined ? basePlacement : { ...basePlacement, cluster };
  return { ...health, settings: { ...settings, placement } };
}

/**
 * Whether every server that had the stream answers, and has lost it. What its backup lacks is then gone already: a
 * restore destroys nothing, and waiting protects nothing.
 */
function isLostInPlace(view: View, { key, health }: LostStream): boolean {
  const lastHosts = view.memory.get(key)?.servers ?? [];
  const isAnswering = health === null || health.leader !== null;
  return isAnswering && lastHosts.length > 0 && lastHosts.every((name) => view.servers.get(name)?.kind === "alive");
}

function incompleteBackupBlockers(view: View, coverage: Coverage, loss: LostStream): readonly Blocker[] {
  const { key, health, cutOff: interruptedRestore } = loss;
  if (isAcceptable(coverage)) return [];
  // With no record of the stream's content, the backup is all there is. An interrupted restore creates a ledger entry
  // without a baseline, which is no such record.
  const entry = view.memory.get(key);
  const wasNeverSeen = entry === undefined && health === null;
  const isKnownOnlyFromRestore = entry?.counters === null && interruptedRestore !== undefined;
  if (wasNeverSeen || isKnownOnlyFromRestore) return [];
  if (coverage.isOwn && isLostInPlace(view, loss)) return [];
  return [{ code: "r1-uncovered", text: coverage.text, hint: shortBackupHint(key) }];
}
