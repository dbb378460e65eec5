import { hasUnsetFloor } from "../../../jetstream/ack-floor.ts";
import type { ConsumerInfo } from "../../../jetstream/api-types.ts";
import { countText } from "../../../text/text.ts";
import type { Deviation } from "./deviation.ts";

/** Sequences of the stream. */
export interface ConsumerPosition {
  readonly delivered: number;
  readonly ackFloor: number;
  /** How many messages wait for an acknowledgement. */
  readonly unacknowledged?: number;
  /** The server reported 0 instead of the consumer's start, which a restore fills in. */
  readonly isFloorUnset?: true;
}

/** Only what both sides tell is compared. So a consumer without a position only has to exist. */
export interface ComparedConsumer {
  readonly name: string;
  readonly position?: ConsumerPosition | undefined;
}

export const toComparedConsumer = (consumer: ConsumerInfo): ComparedConsumer => ({
  name: consumer.name,
  position: {
    delivered: consumer.delivered.stream_seq,
    ackFloor: consumer.ack_floor.stream_seq,
    unacknowledged: consumer.num_ack_pending,
    ...(hasUnsetFloor(consumer) && { isFloorUnset: true }),
  },
});

/** `silent`: the names of consumers that exist and do not answer. `firstSequence`: of the found stream. Pure. */
export function compareConsumers(
  expected: readonly ComparedConsumer[],
  found: readonly ComparedConsumer[],
  silent: readonly string[],
  firstSequence = 0,
): readonly Deviation[] {
  const deviations = silent.map((name) => about(name, "consumer-silent", "did not respond"));
  const others = new Map(found.map((one) => [one.name, one]));
  for (const { name, position: was } of expected) {
    const is = others.get(name);
    others.delete(name);
    if (!is && !silent.includes(name)) deviations.push(about(name, "consumer-missing", "is missing"));
    if (was && is?.position && !skipsOnlyGone(was, is.position, firstSequence - 1))
      deviations.push(...comparePositions(name, was, is.position));
  }
  for (const name of others.keys()) deviations.push(about(name, "consumer-added", "did not exist before"));
  return deviations;
}

/** A server moves a consumer past messages that have expired. `gone`: the last sequence before the stream's first. */
const skipsOnlyGone = (was: ConsumerPosition, is: ConsumerPosition, gone: number): boolean =>
  was.ackFloor < gone && is.ackFloor === gone && is.delivered === Math.max(was.delivered, gone);

function comparePositions(name: string, expected: ConsumerPosition, is: ConsumerPosition): readonly Deviation[] {
  const isFloorFilledIn = expected.isFloorUnset && is.ackFloor <= expected.delivered - (expected.unacknowledged ?? 0);
  const was = isFloorFilledIn ? { ...expected, ackFloor: is.ackFloor } : expected;
  const { unacknowledged: waited = is.unacknowledged ?? 0 } = was;
  const { unacknowledged: waiting = waited } = is;
  if (is.delivered === was.delivered && is.ackFloor === was.ackFloor && waiting === waited) return [];
  const isAtFloor = is.delivered === was.ackFloor && is.ackFloor === was.ackFloor && waiting === 0;
  if (isAtFloor && was.unacknowledged !== undefined) {
    const again = `${countText(waited, "message")} will be redelivered`;
    return [about(name, "consumer-at-floor", `will resume from its ack floor, so ${again}`)];
  }
  const changes = [`delivered ${was.delivered} → ${is.delivered}`, `ack floor ${was.ackFloor} → ${is.ackFloor}`];
  if (waiting !== waited) changes.push(`unacknowledged ${waited} → ${waiting}`);
  const where = `its previous position (${changes.join(", ")})`;
  const hasLostAcks = is.delivered === was.delivered && waiting > waited;
  return is.ackFloor < was.ackFloor || is.delivered < was.delivered || hasLostAcks
    ? [about(name, "consumer-behind", `is behind ${where}, so some messages will be redelivered`)]
    : [about(name, "consumer-ahead", `is ahead of ${where}`)];
}

const about = (consumer: string, code: Deviation["code"], text: string): Deviation => ({
  code,
  consumer,
  text: `consumer "${consumer}" ${text}`,
});
