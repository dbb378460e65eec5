import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { publishAll } from "../../../test/support/publish.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createStream, deleteMessage } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import type { StreamInfo } from "../api-types.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
import { captureStream } from "./capture-stream.ts";

/** The subjects that a consumer gets from a sequence on. */
async function subjectsFrom(api: JetStreamApi, info: StreamInfo, first: number, further = 0): Promise<Set<string>> {
  const subjects = new Set<string>();
  await captureStream(
    api,
    { ...info, state: { ...info.state, first_seq: first } },
    {
      further,
      sink: {
        take: (_sequence, _time, subject) => void subjects.add(Buffer.from(subject).toString()),
        room: () => Promise.resolve(),
      },
    },
  );
  return subjects;
}

for (const version of testedVersions(["2.15"], "2.10", "2.12")) {
  describe(`a consumer of a KV bucket, on nats-server ${version}`, () => {
    it("RP-43: gets every key that stays, while others are overwritten in bursts", async () => {
      await using story = await StoryServer.start(version);
      const { nc } = story;
      const { api } = story.session;
      await createStream(nc, { name: "B", subjects: ["B.>"], max_msgs_per_subject: 1 });
      for (let round = 0; round < 8; round++) {
        const staying = Array.from({ length: 300 }, (_, key) => `B.${round}.${key}`);
        const [first] = await publishAll(
          nc,
          staying.map((subject) => ({ subject })),
        );
        const info = await api.streamInfo("B");
        for (let write = 0; write < 3_000; write++) nc.publish(`B.hot.${write % 10}`);
        const subjects = await subjectsFrom(api, info, first?.seq ?? 0);
        assert.equal(staying.filter((subject) => !subjects.has(subject)).length, 0);
      }
    });

    it("RP-43: reads on until it has the keys that were overwritten before it came", async () => {
      await using story = await StoryServer.start(version);
      const { nc } = story;
      const { api } = story.session;
      await createStream(nc, { name: "B", subjects: ["B.>"], max_msgs_per_subject: 1 });
      const keys = Array.from({ length: 10 }, (_, key) => `B.${key}`);
      for (let round = 0; round < 8; round++) {
        const [first] = await publishAll(
          nc,
          keys.map((subject) => ({ subject })),
        );
        const info = await api.streamInfo("B");
        for (let write = 0; write < 3_000; write++) nc.publish(`B.${write % 10}`);
        assert.deepEqual([...(await subjectsFrom(api, info, first?.seq ?? 0, 2 ** 32))].sort(), keys);
      }
    });

    it("ends although the last message is deleted", async () => {
      await using story = await StoryServer.start(version);
      const { nc } = story;
      const { api } = story.session;
      await createStream(nc, { name: "B", subjects: ["B.>"], max_msgs_per_subject: 1 });
      await publishAll(nc, [{ subject: "B.a" }, { subject: "B.b" }]);
      await deleteMessage(nc, "B", 2, false);
      const info = await api.streamInfo("B");
      assert.deepEqual([...(await subjectsFrom(api, info, 1))], ["B.a"]);
      await publishAll(nc, [{ subject: "B.c" }]);
      await deleteMessage(nc, "B", 3, false);
      assert.deepEqual([...(await subjectsFrom(api, info, 1, 2 ** 32))], ["B.a"]);
    });
  });
}
