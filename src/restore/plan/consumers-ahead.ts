import type { ArchiveFacts, ConsumerFacts } from "../../formats/directory/archive-facts.ts";

/**
 * Consumers whose position is after the end of their stream. They must not be sent to a server: see
 * formats/edit/edit-consumers.ts. Pure.
 */
export const consumersAhead = ({ consumers, streamLastSequence }: ArchiveFacts): readonly ConsumerFacts[] =>
  consumers.filter((consumer) => positionOf(consumer) > streamLastSequence);

function positionOf({ state, config }: ConsumerFacts): number {
  // Without a state, the consumer starts where its configuration says.
  return state
    ? Math.max(state.delivered.stream_seq, state.ack_floor.stream_seq)
    : Number(config.opt_start_seq ?? 1) - 1;
}

/** The same facts, with such consumers moved back to the end of the stream. Pure. */
export function withoutConsumersAhead(facts: ArchiveFacts): ArchiveFacts {
  const ahead = consumersAhead(facts);
  if (ahead.length === 0) return facts;
  const last = facts.streamLastSequence;
  const consumers = facts.consumers.map((consumer): ConsumerFacts => {
    if (!ahead.includes(consumer)) return consumer;
    const { delivered, ack_floor, pending } = consumer.state ?? { pending: 0 };
    const back = (pair = { consumer_seq: 0, stream_seq: last }): typeof pair => ({
      ...pair,
      stream_seq: Math.min(pair.stream_seq, last),
    });
    return { ...consumer, state: { delivered: back(delivered), ack_floor: back(ack_floor), pending } };
  });
  return { ...facts, consumers };
}
