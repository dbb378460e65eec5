import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { assertSameStream } from "../../../test/support/compare-streams.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { Following } from "../../../test/support/following.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";

const names = ["A", "B", "C", "D", "E", "F"];
/** It looks like the protocol, which must not mislead whoever sorts the messages of a connection. */
const misleading = Buffer.from("\r\nMSG A.1 1 3\r\nabc\r\nPING\r\n");

describe("following several busy streams", () => {
  for (const hasConnections of [true, false]) {
    it(`stores each message as it is, ${hasConnections ? "over one connection" : "without a free connection"}`, async () => {
      await using story = await RepositoryStory.start("2.15");
      const { nc, session } = story.server;
      for (const name of names) await createStream(nc, { name, subjects: [`${name}.>`] });
      let open = 0;
      const dedicate: Session["dedicate"] = async () => {
        if (!hasConnections) throw new RelightError("CONNECT_FAILED", "maximum account active connections exceeded");
        const wire = await session.dedicate();
        open++;
        void wire.closed().then(() => open--);
        return wire;
      };
      await using following = await Following.start(story.repository, { ...session, dedicate });
      for (let round = 0; round < 40; round++) {
        const messages = Array.from({ length: 120 }, (_, index) => ({
          subject: `${names[index % names.length]}.${index}`,
          payload: index % 7 === 0 ? misleading : randomBytes(index === round && round % 9 === 0 ? 900_000 : index * 3),
          ...(index % 5 === 0 && { headers: [["Round", `${round} 1`] as const] }),
        }));
        await publishAll(nc, messages);
        await sleep(100);
      }
      for (const name of names) await following.caughtUp(name);
      await eventually(() => assert.equal(open, hasConnections ? 1 : 0));
      await following.stop();
      await eventually(() => assert.equal(open, 0));
      assert.deepEqual(
        following.events.filter(({ kind }) => kind !== "following"),
        [],
      );
      const before = await Array.fromAsync(names, (name) => readStream(nc, name));
      for (const name of names) await session.api.deleteStream(name);
      for (const name of names) await story.restore({ streams: [name] });
      for (const [index, one] of before.entries()) assertSameStream(one, await readStream(nc, names[index] as string));
    });
  }
});
