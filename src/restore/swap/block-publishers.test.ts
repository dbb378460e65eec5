import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  FakeServer,
  permissionError,
  serverError,
  streamInfo,
  timedOut,
} from "../../../test/support/swap-model/fake-server.ts";
import { InstantClock } from "../../../test/support/swap-model/instant-clock.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { blockPublishers } from "./block-publishers.ts";

const probe = "_RELIGHT.BLOCKED.s._";
const accepted = (last: number) => () => ({ error: { err_code: 10071, description: `wrong last sequence: ${last}` } });
const block = (server: FakeServer) => blockPublishers(server.context, server.session, server.get());
const serverWith = (config: Partial<StreamConfig> = {}) => new FakeServer().put(streamInfo(config));

describe("blocking publishers", () => {
  it("renames all subjects and sources, and is idempotent", async () => {
    const server = serverWith({ subjects: ["a", "b"], sources: [{ name: "O" }] });
    await block(server);
    const { config } = await block(server);
    assert.deepEqual(config.subjects, ["_RELIGHT.BLOCKED.a", "_RELIGHT.BLOCKED.b"]);
    assert.deepEqual(config.sources, [{ name: "O_relight_blocked" }]);
  });

  it("SW-01: waits until every accepted message is stored", async () => {
    const server = serverWith()
      .on(probe, accepted(12))
      .on("STREAM.INFO.S", () => {}, 3);
    server.on("STREAM.INFO.S", () => server.storeMessage());
    assert.equal((await block(server)).state.last_seq, 12);
    assert.deepEqual(server.log.slice(0, 2), ["STREAM.UPDATE.S", probe]);
  });

  it("probes with a message that the stream cannot accept", async (t) => {
    const server = serverWith({ subjects: ["s.*.a*.*b.>"] });
    const request = t.mock.method(server.api.connection, "request");
    await block(server);
    const [subject, , options] = request.mock.calls[1]?.arguments ?? [];
    assert.equal(subject, "_RELIGHT.BLOCKED.s._.a*.*b._");
    assert.equal(options?.headers?.get("Nats-Expected-Last-Sequence"), "9007199254740991");
  });

  it("waits for two equal readings if it cannot probe", async () => {
    for (const server of [
      serverWith().fail(probe, timedOut()),
      serverWith({ no_ack: true }),
      serverWith({ subjects: [] }),
    ]) {
      server.on("STREAM.INFO.S", () => server.storeMessage(), 3);
      assert.equal((await block(server)).state.last_seq, 8);
    }
  });

  it("leaves more time between those readings in a cluster", async () => {
    for (const [isCluster, expectedMs] of [
      [false, 50],
      [true, 250],
    ] as const) {
      const server = new FakeServer({ isCluster }).put(streamInfo({ no_ack: true }));
      const clock = new InstantClock();
      await blockPublishers({ clock }, server.session, server.get());
      assert.equal(clock.time, expectedMs);
    }
  });

  it("fails if an accepted message is never stored, or the stream disappears", async () => {
    await assert.rejects(block(serverWith().on(probe, accepted(6))), { code: "SOURCE_CHANGED" });
    await assert.rejects(block(serverWith().fail("STREAM.INFO.S", serverError(10059), 1)), { code: "SOURCE_CHANGED" });
  });

  it("leaves mirrors and sealed streams unchanged", async () => {
    for (const server of [serverWith({ mirror: { name: "O" } }), serverWith({ sealed: true })]) {
      await block(server);
      assert.deepEqual(server.log, ["STREAM.INFO.S"]);
    }
  });

  it("retries only a timeout, and only twice", async () => {
    await block(serverWith().fail("STREAM.UPDATE.S", timedOut(), 2));
    await assert.rejects(block(serverWith().fail("STREAM.UPDATE.S", timedOut(), 3)), { code: "TIMEOUT" });
    await assert.rejects(block(serverWith().fail("STREAM.UPDATE.S", permissionError(), 1)), {
      code: "PERMISSION_DENIED",
    });
  });
});
