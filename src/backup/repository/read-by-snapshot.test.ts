import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { StoryServer } from "../../../test/support/story-server.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { readBySnapshot } from "./read-by-snapshot.ts";

/** Records which messages arrived. */
class Taken {
  readonly taken = new SequenceRanges();

  messages({ rows, count }: EntryBatch): void {
    for (let row = 0; row < count; row++) this.taken.append(rows.sequence[row] as number);
  }

  async room(): Promise<void> {}
}

describe("reading a work queue from a snapshot", () => {
  for (const version of ["2.10", "2.15"]) {
    it(`returns only live messages: nats-server ${version}`, async () => {
      await using server = await StoryServer.start(version);
      const { api } = server.session;
      await server.fill("QUEUE", 4, { retention: "workqueue" });
      const { state } = await api.streamInfo("QUEUE");
      const gone = SequenceRanges.from([
        [3, 3],
        [100, 119],
        [state.last_seq - 1, state.last_seq - 1],
      ]);
      for (const [first, last] of gone) {
        for (let seq = first; seq <= last; seq++) await api.request("STREAM.MSG.DELETE.QUEUE", { seq });
      }
      const info = await api.streamInfo("QUEUE");
      const expected = [...SequenceRanges.from([[1, state.last_seq]]).difference(gone)];
      const read = async (from: StreamInfo): Promise<void> => {
        const options = { openSink: () => new Taken(), scratch: server.path(".") };
        const { sink, live, lastSequence } = await readBySnapshot(server.session, from, options);
        assert.deepEqual([...sink.taken], expected);
        assert.deepEqual([...live], expected);
        assert.equal(lastSequence, state.last_seq);
      };
      await read(info);
      // With this many deletions the server is not asked to list them, so only the complete archive shows them.
      await read({ ...info, state: { ...info.state, num_deleted: 2_000_000 } });
    });
  }
});
