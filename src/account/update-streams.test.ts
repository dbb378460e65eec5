import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../test/support/eventually.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { publishAll } from "../../test/support/publish.ts";
import { configDifferences } from "../../test/support/same-config.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createConsumer, createStream, deleteMessage } from "../../test/support/stream-setup.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";
import { updateStream } from "../../test/support/update-stream.ts";
import { isAtLeast } from "../jetstream/server-version.ts";
import type { Session } from "../jetstream/session.ts";
import { updateStreams } from "./update-streams.ts";

type Config = Readonly<Record<string, unknown>>;

const versions = testedVersions(["2.15"], "2.9", "2.10", "2.12", "2.14");

const messages = async ({ api }: Session, name: string): Promise<number> => (await api.streamInfo(name)).state.messages;

for (const version of versions) {
  describe(`an update of an existing stream on nats-server ${version}`, () => {
    it("deletes messages only after a confirmation with their number, and then has the new settings", async () => {
      await using story = await StoryServer.start(version);
      const { nc, session } = story;
      const server = session.api.serverVersion;
      const cases: readonly (readonly [by: string, deletes: number | "about", wanted: Config, minor?: number])[] = [
        ["max_msgs", 90, { max_msgs: 10 }],
        ["max_bytes", "about", { max_bytes: 1_000 }],
        ["max_msgs_per_subject", 80, { max_msgs_per_subject: 2 }],
        ["max_age", 60, { max_age: 2e9, duplicate_window: 1e9 }],
        ["retention", 100, { retention: "interest" }, 10],
        ["subjects", 0, { subjects: ["$NAME.0"] }],
        ["sealed", 0, { sealed: true, discard: "new", deny_delete: true, deny_purge: true }],
      ];
      for (const [by, count, wanted, minor = 9] of cases) {
        if (!isAtLeast(server, 2, minor)) continue;
        const name = by.toUpperCase();
        await createStream(nc, { name, subjects: [`${name}.*`] });
        const batch = (size: number) =>
          Array.from({ length: size }, (_, row) => ({ subject: `${name}.${row % 10}`, payload: "some text" }));
        await publishAll(nc, batch(60));
        if (by === "max_age") await sleep(2_500);
        await publishAll(nc, batch(40));
        const config = JSON.parse(JSON.stringify({ name, subjects: [`${name}.*`], ...wanted }).replace("$NAME", name));
        const planned = await updateStream(session, config, [], { dryRun: true });
        assert.equal(planned.status, "planned", planned.error?.message);
        const [loss, ...others] = planned.losses ?? [];
        assert.deepEqual([loss?.by, others.length], [by, 0], JSON.stringify(planned));
        if (typeof count === "number" && by !== "max_age") assert.equal(loss?.messages ?? 0, count);
        if (by === "max_age") assert.ok((loss?.messages ?? 0) >= 60, loss?.text);

        const refused = await updateStream(session, config);
        assert.equal(refused.error?.code, "RESTORE_REFUSED");
        assert.match(refused.error?.hint ?? "", /--yes/);
        assert.equal(await messages(session, name), 100, `${by}: nobody agreed`);

        const updated = await updateStream(session, config, [], { agree: true });
        assert.equal(updated.status, "updated", updated.error?.message);
        const info = await session.api.streamInfo(name);
        assert.deepEqual(configDifferences({ duplicate_window: 120e9, ...config }, info.config), []);
        const left = await messages(session, name);
        const gone = 100 - left;
        if (by === "max_bytes") assert.equal(gone, loss?.messages, loss?.text);
        else if (typeof count === "number" && by !== "max_age") {
          // Some versions delete these later: with the next message, or at the next start.
          const late = by === "max_msgs_per_subject" || by === "retention";
          assert.ok(gone === count || (late && gone === 0), `${by}: ${gone} are gone`);
        }
        assert.equal((await updateStream(session, config)).status, "unchanged");
      }
    });

    it("removes settings that the backup does not have, and ignores defaults of the server", async () => {
      await using story = await StoryServer.start(version);
      const { nc, session } = story;
      await createStream(nc, { name: "A", subjects: ["a"], max_age: 3_600e9, description: "new", allow_direct: true });
      await createConsumer(nc, "A", { durable_name: "c", max_ack_pending: 7, max_deliver: 3 });
      await createConsumer(nc, "A", { durable_name: "other" });
      const config = { name: "A", subjects: ["a"], metadata: { "_nats.ver": "2.99.0" }, placement: null };
      const consumer = { durable_name: "c", ack_policy: "explicit", pause_until: "0001-01-01T00:00:00Z" };
      const updated = await updateStream(session, config, [consumer]);
      assert.equal(updated.status, "updated", updated.error?.message);
      const said = updated.changes.join("\n");
      for (const part of [
        /max_age: 3600000000000 → none/,
        /consumer "c": max_ack_pending: 7/,
        /not in the backup: other/,
      ])
        assert.match(said, part);
      const { config: now } = await session.api.streamInfo("A");
      assert.deepEqual([now.max_age, now.description, now.allow_direct], [0, undefined, false]);
      const { consumers } = await session.api.consumers("A");
      const edited = consumers.find(({ name }) => name === "c");
      assert.deepEqual([edited?.config.max_ack_pending, edited?.config.max_deliver], [1000, -1]);
      assert.equal(consumers.length, 2);
      const again = await updateStream(session, config, [consumer]);
      assert.equal(again.status, "unchanged", again.changes.join("; "));
    });

    it("never empties a stream because of first_seq, even after a restart", async () => {
      await using story = await StoryServer.start(version);
      const { nc, session } = story;
      await createStream(nc, { name: "A", subjects: ["a"] });
      await publishAll(
        nc,
        Array.from({ length: 20 }, () => ({ subject: "a", payload: "1" })),
      );
      const config = { name: "A", subjects: ["a"], first_seq: 1_000, description: "b" };
      assert.equal((await updateStream(session, config)).status, "updated");
      assert.equal((await updateStream(session, config)).status, "unchanged");
      await story.server.terminate("SIGTERM");
      await story.server.launch();
      await using again = await openTestSession(story.server.url);
      assert.equal(await messages(again, "A"), 20);
    });
  });
}

describe("an update of an existing stream", () => {
  it("warns if the stream would be full", async () => {
    await using story = await StoryServer.start("2.14");
    const config = { name: "A", subjects: ["a"], discard: "new" };
    await createStream(story.nc, config);
    await publishAll(
      story.nc,
      Array.from({ length: 20 }, () => ({ subject: "a", payload: "1" })),
    );
    const refused = await updateStream(story.session, { ...config, max_msgs: 10 });
    assert.match(refused.error?.message ?? "", /max_msgs 10: .*reject new messages/);
  });

  it("counts messages whose TTL has expired", async () => {
    await using story = await StoryServer.start("2.15");
    const { nc, session } = story;
    await createStream(nc, { name: "ORIGIN", subjects: ["o"], allow_msg_ttl: true });
    await createStream(nc, { name: "A", sources: [{ name: "ORIGIN" }] });
    const ttl = (text: string) => ({ subject: "o", payload: "1", headers: [["Nats-TTL", text]] as const });
    await publishAll(nc, [ttl("1s"), ttl("1s"), ttl("1h"), { subject: "o", payload: "2" }]);
    const config = { name: "A", sources: [{ name: "ORIGIN" }], allow_msg_ttl: true };
    // For copied messages, the TTL starts when they are copied.
    await eventually(async () => {
      const planned = await updateStream(session, config, [], { dryRun: true });
      assert.deepEqual([planned.messages, planned.losses?.[0]?.messages], [4, 2], JSON.stringify(planned));
    }, 100);
    const updated = await updateStream(session, config, [], { agree: true });
    assert.match(updated.changes.join("\n"), /loss: allow_msg_ttl deletes 2 of 4 messages/);
  });

  it("moves subjects from one stream to another in any order, and a failure does not stop the others", async () => {
    await using story = await StoryServer.start("2.12");
    const { nc, session } = story;
    await createStream(nc, { name: "A", subjects: ["a"] });
    await createStream(nc, { name: "B", subjects: ["b", "c"] });
    await createStream(nc, { name: "C", subjects: ["d"] });
    const wanted = [
      { name: "A", subjects: ["a", "c"] },
      { name: "B", subjects: ["b"] },
      { name: "C", subjects: ["d"], storage: "memory" },
    ] as const;
    const sources = wanted.map((config) => ({ config, consumers: () => [] }));
    const results = await updateStreams(session, sources, { dryRun: false, agree: () => true });
    const fates = Object.fromEntries(results.map(({ stream, status }) => [stream, status]));
    assert.deepEqual(fates, { A: "updated", B: "updated", C: "failed" });
    assert.match(results.find(({ stream }) => stream === "C")?.error?.hint ?? "", /--if-exists replace/);
  });

  it("leaves out deleted sequences when it counts the messages that max_age would delete", async () => {
    await using story = await StoryServer.start("2.15");
    const { nc, session } = story;
    await createStream(nc, { name: "A", subjects: ["a"] });
    await publishAll(
      nc,
      Array.from({ length: 20 }, () => ({ subject: "a", payload: "1" })),
    );
    for (const sequence of [2, 5, 9]) await deleteMessage(nc, "A", sequence, false);
    await sleep(1_100);
    await publishAll(nc, [{ subject: "a", payload: "1" }]);
    const config = { name: "A", subjects: ["a"], max_age: 1e9, duplicate_window: 1e9 };
    const planned = await updateStream(session, config, [], { dryRun: true });
    assert.ok([17, 18].includes(planned.losses?.[0]?.messages ?? 0), JSON.stringify(planned));
  });
});
