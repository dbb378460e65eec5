import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import { factsOfState } from "../formats/directory/archive-facts.ts";
import { withinStream } from "../formats/edit/edit-consumers.ts";
import { MessageFilter } from "../formats/edit/message-filter.ts";
import type { BackupSource } from "./backup-source.ts";

/** The stream of `first`, followed by the messages of `second` under the next sequences. It has the consumers of `first`. */
export function joinedSource(first: BackupSource, second: BackupSource): BackupSource {
  return {
    stream: first.stream,
    location: first.location,
    describe: async (signal) => {
      const [one, other] = [await first.describe(signal), await second.describe(signal)];
      // `read` alone does not compare an archive with its manifest.
      const { facts } = (await one.archive?.verify({ signal })) ?? one;
      const { facts: added } = (await other.archive?.verify({ signal })) ?? other;
      const after = facts.streamLastSequence;
      const joined = {
        ...factsOfState({ bytes: facts.decodedBytes + added.decodedBytes }, facts.consumers),
        messages: facts.messages + added.messages,
        firstSequence: facts.messages > 0 ? facts.firstSequence : after + added.firstSequence,
        lastSequence: added.messages > 0 ? after + added.lastSequence : facts.lastSequence,
        lastTime: added.lastTime ?? facts.lastTime,
        streamLastSequence: after + added.streamLastSequence,
      };
      const { config, created, warnings, inexact } = one;
      return { config, created, warnings, inexact, facts: joined, storedBytes: one.storedBytes + other.storedBytes };
    },
    consumers: async (signal) => {
      const { facts } = await first.describe(signal);
      return (await first.consumers(signal)).map((one) => withinStream(one, facts.streamLastSequence));
    },
    async *read(take, { select, onRead, ...options }) {
      const filter = new MessageFilter(select ?? {});
      let [after, last, before, read] = [0, 0, 0, 0];
      const shifted = (batch: EntryBatch): void => {
        const { sequence } = batch.rows;
        for (let row = 0; row < batch.count; row++) last = sequence[row] = (sequence[row] as number) + after;
        take({ ...batch, count: filter.keep(batch) });
      };
      const counted = (bytes: number): void => {
        read = before + bytes;
        onRead?.(read);
      };
      const one = yield* first.read(shifted, { ...options, onRead: counted });
      [after, before] = [Math.max(one.lastSequence, last), read];
      const other = yield* second.read(shifted, { ...options, onRead: counted });
      return other.lastSequence > 0 ? { ...other, lastSequence: after + other.lastSequence } : one;
    },
    close: async () => {
      await first.close();
      await second.close();
    },
  };
}
