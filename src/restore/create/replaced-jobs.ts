import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { type SequenceRanges, sequenceRange } from "../../formats/sequence-ranges.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { getMessage } from "../../jetstream/capture/read-by-message-get.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { firstFrom, type History, openHistory } from "../../source/merge/history.ts";
import { ignoreUnlessCancelled } from "../plan/live-copies.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import type { SequenceReuse } from "../swap/late-acks.ts";

/**
 * The live sequences that a replacement gives to other messages: those after the end of the backup, which new publishes
 * take, and all others if the live stream has another history.
 */
export function replacedSequences(
  api: JetStreamApi,
  { source, facts, plan }: PreparedRestore,
  signal: AbortSignal | undefined,
): SequenceReuse {
  const { stream } = plan;
  let backup: Promise<History> | undefined;
  const verdicts = new Map<number, boolean>();
  /** Histories that have forked never agree again, so the last job decides. If none is left, nothing proves it. */
  const isSameHistory = async ({ first, last }: SequenceRanges): Promise<boolean> => {
    const message =
      (await getMessage(api, stream, { seq: last })) ??
      (await getMessage(api, stream, { seq: first, next_by_subj: ">" }));
    if (!message || message.seq > last) return false;
    backup ??= openHistory(source, signal);
    const backedUp = await firstFrom(await backup, message.seq);
    return backedUp?.sequence === message.seq && backedUp.time === parseRfc3339(message.time);
  };
  return {
    findReused: async (sequences) => {
      const shared = sequences.upTo(facts.streamLastSequence);
      if (shared.count === 0) return sequences;
      const isSame = verdicts.get(shared.last) ?? (await isSameHistory(shared).catch(ignoreUnlessCancelled)) ?? false;
      verdicts.set(shared.last, isSame);
      return isSame ? sequences.above(facts.streamLastSequence) : sequences;
    },
    unprocessed: ({ name, delivered }) => {
      const floor = facts.consumers.find((consumer) => consumer.name === name)?.state?.ack_floor.stream_seq ?? 0;
      return sequenceRange(floor + 1, delivered.stream_seq);
    },
    trustsAckWait: true,
    hint: ([consumer]) =>
      `Retry when the workers have finished. If they are stopped, wait for ack_wait to expire, or delete each such consumer first: ${shellCommand`nats consumer rm ${stream} ${consumer?.name ?? ""}`}`,
  };
}
