/**
 * Finds consumers that lost their position while their stream survived. That happens to an in-memory consumer, or one
 * with fewer replicas than its stream, when its server loses its state. The last good position comes from the ledger's
 * checkpoint or, failing that, from the repository's latest backup.
 */
import { isSameConsumer, type PositionLoss } from "../../backup/loss/consumer-state-loss.ts";
import type { FormerConsumer } from "../../repository/snapshots/stream-record.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { streamIn } from "../state/cluster-state.ts";
import { comparePositions, positionLossText } from "../state/consumer-positions.ts";
import { knownOr } from "../state/known.ts";
import type { ObservedConsumer, ObservedStream } from "../state/observed-stream.ts";
import type { BackedUpConsumer, UsableBackup } from "./plan-request.ts";
import type { View } from "./view.ts";

/** A consumer that has lost its position with its server, while its stream has kept its messages. */
export interface LostPosition {
  readonly name: string;
  readonly text: string;
  /** It has acknowledged all its messages up to this sequence. */
  readonly position: number;
  /** When the ledger last saw it intact. Undefined: only a backup shows the loss. */
  readonly intactAt: string | undefined;
  /** Its creation time has changed, so an application may have chosen the new position. */
  readonly mayBeRecreated: boolean;
  readonly isInRepository: boolean;
}

/** The consumers of a stream that both probes show to have lost their positions. Pure. */
export function findLostPositions(view: View, stream: StreamHealth): readonly LostPosition[] {
  const consumers = stream.seen === null ? [] : knownOr(stream.seen.consumers, []);
  // Only consumers that are at risk of this loss have `progress`.
  const candidates = consumers.filter(({ progress }) => progress !== undefined);
  if (stream.leader === null || candidates.length === 0) return [];
  const regressions = view.regressions.filter(
    ({ account, stream: name }) => account === stream.account && name === stream.name,
  );
  // If the stream itself lost data, its restore also restores the consumer positions.
  if (regressions.some(({ kind }) => kind !== "consumer-reset")) return [];
  const backup = lastRepositoryBackup(view, stream);
  return candidates.flatMap((consumer): LostPosition | [] => {
    const { name } = consumer;
    const backedUp = backup?.consumers?.find((stored) => stored.name === name);
    const confirmedReset = regressions.find((regression) => regression.consumer === name && regression.certain);
    const inLedger = confirmedReset?.lostPosition;
    const reference = inLedger?.checkpoint ?? backedUp?.reference;
    const kind = inLedger?.kind ?? lossSinceBackup(view, stream, consumer, backedUp);
    if (!kind || !reference || !consumer.progress) return [];
    return {
      name,
      text: positionLossText(`${stream.key} > ${name}`, kind, reference.position),
      position: reference.position,
      intactAt: inLedger?.checkpoint.seenAt,
      mayBeRecreated: !isSameConsumer(reference, consumer.progress),
      isInRepository: backedUp !== undefined,
    };
  });
}

/**
 * Caps a backed-up position (`former`) at the ledger's, if that is newer and lower. For example, a consumer is backed
 * up at 100, deliberately rewound to 20, and then lost. Restoring 100 would skip the replay, so 20 wins. Pure.
 */
export function limitToLedger(
  former: FormerConsumer,
  { position, intactAt = "" }: Pick<LostPosition, "position" | "intactAt">,
): FormerConsumer {
  const wasSetBack = intactAt > (former.backup ?? "") && position < former.position;
  return wasSetBack ? { ...former, position, aboveFloor: undefined } : former;
}

/** The stream's backup from the repository's latest run. Backup directories cannot restore a single consumer. Pure. */
export function lastRepositoryBackup({ backups }: View, { account, name }: StreamHealth): UsableBackup | undefined {
  return backups.get(name)?.find((backup) => backup.isListed && (backup.account ?? account) === account);
}

/** Compares a consumer with its backup. Both probes must show the loss, unless a later backup already recorded it. */
function lossSinceBackup(
  { request, rules }: View,
  stream: StreamHealth,
  consumer: ObservedConsumer,
  backedUp: BackedUpConsumer | undefined,
): PositionLoss | undefined {
  const reference = backedUp?.reference;
  const acceptedAt = request.ledger.accepted?.[stream.key] ?? "";
  if (reference === undefined || reference.takenAt <= acceptedAt) return undefined;
  if (reference.hasSkipped) return "skipped";
  // If the server lets clients reset a consumer, a backup cannot distinguish that from a loss. The exception is a
  // consumer that starts at the end of the stream, which servers refuse to reset.
  if (rules.resetsConsumersOnRequest && !consumer.progress?.startsAtEnd) return undefined;
  const lossIn = (observed: ObservedStream | null | undefined): PositionLoss | undefined => {
    if (!observed) return undefined;
    const progress = knownOr(observed.consumers, []).find(({ name }) => name === consumer.name)?.progress;
    const isComparable = progress !== undefined && isSameConsumer(reference, progress);
    return isComparable ? comparePositions(reference, progress, observed) : undefined;
  };
  const isNewerThanProbe = reference.takenAt > (request.clusterState.earlier?.takenAt ?? "");
  if (isNewerThanProbe) return undefined;
  const earlierLoss = lossIn(streamIn(request.clusterState.earlier, stream.account, stream.name));
  return earlierLoss === undefined ? undefined : lossIn(stream.seen);
}
