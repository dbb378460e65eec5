import { isKnown, type UnknownReason } from "../state/known.ts";
import type { ObservedConsumer, ObservedStream } from "../state/observed-stream.ts";

/** A consumer that was asked and did not answer counts as dead. One that could not be asked does not. */
const mute: readonly UnknownReason[] = ["no-answer", "refused"];

/**
 * Names of a stream's consumers that deliver nothing: they have no leader, or did not answer. The latter must also be
 * true in the earlier probe (`before`), if there is one, because a busy server may answer late once.
 */
export function silentConsumers({ consumers }: ObservedStream, before?: ObservedStream): readonly string[] {
  if (!isKnown(consumers)) return [];
  const old = before && isKnown(before.consumers) ? before.consumers : undefined;
  return consumers
    .filter((consumer) => {
      if (isKnown(consumer.leader)) return consumer.leader === null;
      return isMute(consumer) && (old === undefined || old.some((one) => one.name === consumer.name && isMute(one)));
    })
    .map(({ name }) => name);
}

function isMute({ leader }: ObservedConsumer): boolean {
  return isKnown(leader) ? leader === null : mute.includes(leader.unseen);
}
