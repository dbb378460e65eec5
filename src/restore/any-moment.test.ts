import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import { eventually } from "../../test/support/eventually.ts";
import { publishAll, publishOne } from "../../test/support/publish.ts";
import { readStream, type StreamContents } from "../../test/support/read-stream.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { testedVersions, testSeed } from "../../test/support/tested-versions.ts";
import { Dice } from "../../test/support/trials/dice.ts";
import { isAtLeast } from "../jetstream/server-version.ts";
import { forgetSnapshots } from "../repository/retention/forget.ts";
import { pruneRepository } from "../repository/retention/prune.ts";

const steps = process.env.RELIGHT_LONG ? 80 : 14;
const limits = [{}, { max_msgs_per_subject: 40 }, { max_msgs: 500 }, { max_bytes: 2e6 }, { retention: "workqueue" }];

async function create({ server }: RepositoryStory, dice: Dice): Promise<void> {
  const lifetimes = isAtLeast(server.session.api.serverVersion, 2, 11) && dice.chance(50) ? true : undefined;
  await createStream(server.nc, { name: "S", subjects: ["s.>"], ...dice.pick(limits), allow_msg_ttl: lifetimes });
}

/** Publishes, deletes, purges, lets a message expire, and sometimes creates the stream again. */
async function change(story: RepositoryStory, dice: Dice): Promise<void> {
  const { nc, session } = story.server;
  const { api } = session;
  if (dice.chance(15)) {
    await api.deleteStream("S");
    await create(story, dice);
  }
  const subject = (): string => `s.${dice.between(0, 11)}`;
  const payload = Buffer.alloc(dice.between(0, dice.pick([100, 3_000, 20_000])), dice.between(0, 255));
  await publishAll(
    nc,
    Array.from({ length: dice.between(0, 400) }, () => ({ subject: subject(), payload })),
  );
  const { config, state } = await api.streamInfo("S");
  if (config.allow_msg_ttl && dice.chance(20)) {
    const { seq } = await publishOne(nc, { subject: subject(), headers: [["Nats-TTL", "1s"]] });
    await story.backUp();
    await eventually(() => assert.rejects(api.request("STREAM.MSG.GET.S", { seq })));
  }
  for (let count = dice.pick([0, 3, 20]); count > 0; count--) {
    const seq = dice.chance(10) ? state.last_seq : dice.between(1, state.last_seq);
    await api.request("STREAM.MSG.DELETE.S", { seq, no_erase: dice.chance(80) }).catch(() => {});
  }
  for (let count = dice.pick([0, 0, 1, 20]); count > 0; count--)
    await api.request("STREAM.PURGE.S", { filter: subject() });
  if (dice.chance(15)) await api.request("STREAM.PURGE.S", { keep: dice.pick([0, 10]) });
}

describe(`a repository restores the state of every backup (RELIGHT_SEED=${testSeed})`, () => {
  for (const version of testedVersions(["2.15"], "2.10", "2.9", "2.12", "2.14")) {
    it(`RP-40: nats-server ${version}, message by message, also when other snapshots were forgotten`, async () => {
      await using story = await RepositoryStory.start(version);
      const { nc, session } = story.server;
      const dice = new Dice(`${testSeed} ${version}`);
      await create(story, dice);
      const moments = new Map<string, StreamContents>();
      for (let step = 0; step < steps; step++) {
        await change(story, dice);
        const then = await readStream(nc, "S");
        const { snapshot } = await story.backUp(story.repository, { expectPurges: dice.chance(70) ? ["S"] : [] });
        moments.set(snapshot.id, then);
      }
      const forgotten = dice.some([...moments.keys()], 2);
      await forgetSnapshots(story.repository, { only: forgotten });
      for (let step = 0; step < 2; step++) await pruneRepository(story.repository, { graceMs: 0 });
      for (const [snapshot, then] of moments) {
        if (forgotten.includes(snapshot)) continue;
        await session.api.deleteStream("S");
        await story.restore({ snapshot });
        // Servers do not all keep the time of a last message that was deleted.
        const { messages, info } = then;
        const hasLast = messages.length > 0 && messages.sequenceAt(messages.length - 1) === info.state.last_seq;
        assertSameStream(then, await readStream(nc, "S"), { streamState: hasLast ? [] : ["last_ts"] });
      }
    });
  }
});
