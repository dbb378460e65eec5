import {
  type ConsumerProgress,
  classifyPositionLoss,
  isSameConsumer,
  minMessagesBetween,
  type PositionLoss,
} from "../../backup/loss/consumer-state-loss.ts";
import type { Probe } from "./cluster-state.ts";
import { isKnown, knownOr } from "./known.ts";
import type { LedgerConsumer } from "./ledger.ts";
import type { ObservedConsumer, ObservedStream } from "./observed-stream.ts";

/** A consumer in one probe. */
export interface ConsumerSighting {
  readonly consumer: ObservedConsumer;
  readonly stream: ObservedStream;
  readonly probe: Probe;
}

type TrackedPosition = Pick<LedgerConsumer, "checkpoint" | "lostPosition">;

/**
 * What the ledger keeps about the position of a consumer that can lose it. While a loss is open, the checkpoint stays as
 * it was before the loss: a consumer that has skipped messages looks healthy from then on. Pure.
 */
export function trackPosition(known: LedgerConsumer | undefined, sighting: ConsumerSighting): TrackedPosition {
  const { consumer, probe } = sighting;
  const { checkpoint, lostPosition } = known ?? {};
  const { progress } = consumer;
  const isOutdatedProbe = checkpoint !== undefined && probe.takenAt < checkpoint.seenAt;
  if (lostPosition?.kind === "skipped" || isOutdatedProbe) return { checkpoint, lostPosition };
  if (progress === undefined) return isKnown(consumer.delivered) ? {} : { checkpoint, lostPosition };
  const processes = hostProcesses(sighting);
  const current = { checkpoint: { ...progress, processes, seenAt: probe.takenAt } };
  if (checkpoint === undefined) return current;
  const isSame = isSameConsumer(checkpoint, progress);
  // On the same server processes, only a request can have changed the position. A consumer that an application creates
  // again is placed on any server, so only the end of its old process is evidence of a failure.
  const mayHaveLostState = isSame
    ? String(processes) !== String(checkpoint.processes)
    : checkpoint.processes.some((id) => !probe.servers.some((server) => server.id === id));
  const isStillBehind = lostPosition !== undefined && isSame && progress.delivered < checkpoint.position;
  if (!mayHaveLostState) return isStillBehind ? { checkpoint, lostPosition } : current;
  const kind = comparePositions(checkpoint, progress, sighting.stream);
  if (kind === undefined || (kind === "went-back" && !isSame)) return current;
  return { checkpoint: { ...checkpoint, processes }, lostPosition: { kind, foundAt: probe.takenAt } };
}

/** Whether a consumer has lost its position since `before`, judging by its counters alone. Pure. */
export function comparePositions(
  before: ConsumerProgress,
  now: ConsumerProgress,
  { state }: ObservedStream,
): PositionLoss | undefined {
  const passedMessages = isKnown(state) ? minMessagesBetween(state, before.delivered, now.delivered) : 0;
  return classifyPositionLoss(before, now, passedMessages);
}

/** The ids of the server processes that hold a consumer, its leader's first. A restart changes the id. */
function hostProcesses({ consumer, probe }: ConsumerSighting): readonly string[] {
  const peers = knownOr(consumer.peers, []).map(({ name }) => name);
  const names = new Set([knownOr(consumer.leader, null), ...peers.sort()]);
  return [...names].flatMap((name) => {
    const id = probe.servers.find((server) => server.name === name)?.id;
    return id !== undefined && isKnown(id) ? [id] : [];
  });
}

/** `label`: "APP/ORDERS > ship". `position`: the one that it has lost. Pure. */
export function positionLossText(label: string, kind: PositionLoss, position: number): string {
  const effect = kind === "skipped" ? "may have skipped later messages" : "is redelivering acknowledged messages";
  return `consumer ${label} lost its position (sequence ${position}) and ${effect}`;
}
