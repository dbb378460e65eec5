import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { jsRequest } from "../../test/support/js-request.ts";
import { publishAll } from "../../test/support/publish.ts";
import { answer, fetchMessages } from "../../test/support/pull.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";
import { updateStream } from "../../test/support/update-stream.ts";
import { held } from "../jetstream/held-consumer.ts";

type Config = Readonly<Record<string, unknown>>;

describe("an update of the consumers of an existing stream", () => {
  it("creates consumers before the stream changes to retention interest", async () => {
    await using story = await StoryServer.start("2.15");
    const { nc, session } = story;
    await createStream(nc, { name: "A", subjects: ["a"] });
    await publishAll(
      nc,
      Array.from({ length: 20 }, () => ({ subject: "a", payload: "1" })),
    );
    const config = { name: "A", subjects: ["a"], retention: "interest", consumer_limits: { max_ack_pending: 50 } };
    const consumer = { durable_name: "c", ack_policy: "explicit", max_ack_pending: 20 };
    await createConsumer(nc, "A", { durable_name: "d" });
    const others = { durable_name: "d", ack_policy: "explicit", max_ack_pending: 10 };
    const updated = await updateStream(session, config, [consumer, others]);
    assert.equal(updated.status, "updated", updated.error?.message);
    assert.equal(updated.messages, 20);
    assert.equal((await updateStream(session, config, [consumer, others])).status, "unchanged");
  });

  it("does not pass on the hold of a swap, during which the backup was made", async () => {
    await using story = await StoryServer.start("2.15");
    const { nc, session } = story;
    const stream = { name: "A", subjects: ["a"] };
    await createStream(nc, stream);
    await createConsumer(nc, "A", { durable_name: "changed" });
    const names = ["changed", "created"];
    const wanted = names.map((durable_name) => held({ durable_name, ack_policy: "explicit", description: "mine" }, 0));
    assert.equal((await updateStream(session, stream, wanted)).status, "updated");
    for (const name of names) {
      const { config } = await jsRequest<{ config: Config }>(nc, `CONSUMER.INFO.A.${name}`);
      assert.deepEqual([config.description, config.max_expires], ["mine", undefined]);
    }
  });

  it("reports losses and fixed settings before anything is sent", async () => {
    await using story = await StoryServer.start("2.12");
    const { nc, session } = story;
    const config = { name: "A", subjects: ["a.*"] };
    await createStream(nc, config);
    await publishAll(
      nc,
      Array.from({ length: 20 }, () => ({ subject: "a.b", payload: "1" })),
    );
    await createConsumer(nc, "A", { durable_name: "c", max_deliver: 5 });
    await answer(nc, (await fetchMessages(nc, "A", "c", 5)).slice(0, 2));
    const basis = { durable_name: "c", ack_policy: "explicit", max_deliver: 5 };
    for (const [wanted, text] of [
      [{ filter_subject: "a.c" }, /no longer covers >/],
      [{ max_deliver: 1 }, /will not be redelivered/],
      [{ inactive_threshold: 60e9 }, /delete the consumer and its position/],
    ] as const) {
      const refused = await updateStream(session, config, [{ ...basis, ...wanted }]);
      assert.match(refused.error?.message ?? "", text);
      assert.match(refused.error?.hint ?? "", /--yes/);
    }
    const other = { ...config, description: "changed" };
    const fixed = await updateStream(session, other, [{ ...basis, deliver_policy: "new" }], { agree: true });
    assert.match(fixed.error?.message ?? "", /consumer "c": deliver_policy cannot be changed/);
    assert.match(fixed.error?.hint ?? "", /nats consumer rm A c/);
    const info = await jsRequest<{ config: Config }>(nc, "STREAM.INFO.A");
    assert.equal(info.config.description, undefined, "the stream was changed, though its consumer could not be");
  });

  it("sends nothing if remaining consumers conflict with the update", async () => {
    await using story = await StoryServer.start("2.14");
    const { nc, session } = story;
    const explicit = { ack_policy: "explicit" };
    const cases: readonly (readonly [live: Config, wanted: Config, consumer: Config, text: RegExp])[] = [
      [{}, { max_consumers: 1 }, {}, /2 consumers, but max_consumers is 1/],
      [{}, { consumer_limits: { max_ack_pending: 10 } }, { max_ack_pending: 5 }, /"stays" exceeds.*max_ack_pending/],
      [{ retention: "workqueue" }, { retention: "workqueue" }, {}, /"new" and "stays" have overlapping filters/],
    ];
    for (const [index, [live, wanted, consumer, text]] of cases.entries()) {
      const basis = { name: `S${index}`, subjects: [`s${index}.*`] };
      await createStream(nc, { ...basis, ...live });
      await createConsumer(nc, basis.name, { durable_name: "stays" });
      const refused = await updateStream(
        session,
        { ...basis, ...wanted, description: "b" },
        [{ durable_name: "new", ...explicit, ...consumer }],
        { agree: true },
      );
      assert.match(refused.error?.message ?? "", text);
      const { config, state } = await session.api.streamInfo(basis.name);
      assert.deepEqual([config.description, state.consumer_count], [undefined, 1]);
    }
  });
});
