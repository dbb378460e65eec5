import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import {
  FakeServer,
  permissionError,
  second,
  serverError,
  streamInfo,
  timedOut,
} from "../../test/support/swap-model/fake-server.ts";
import { TestClock } from "../../test/support/test-clock.ts";
import { ApiErrorCode } from "./api-error-codes.ts";
import { reconnectSources, withAllSources, withoutSources } from "./copies/detach-sources.ts";
import { restoreStream } from "./restore.ts";
import { isUnusedName } from "./unused-name.ts";

const deletion = "STREAM.DELETE.S";
const notFound = serverError(ApiErrorCode.streamNotFound);
const cluster = () => new FakeServer({ isCluster: true });

describe("a deletion that times out", () => {
  it("is retried for the old stream, but never for one that was created since", async () => {
    // The request is sent at second 1000 of the client's clock.
    const cases = [
      [1000, undefined, false],
      [1001, undefined, true],
      [941, 940, true],
      [1059, 1060, false],
    ] as const;
    for (const [createdAt, serverNow, isKept] of cases) {
      const server = cluster().put({ ...streamInfo({}, 5, createdAt), ...(serverNow && { ts: second(serverNow) }) });
      await server.fail(deletion, timedOut(), 1).api.deleteStream("S");
      assert.equal(server.streams.has("S"), isKept, `created at ${createdAt}`);
    }
  });

  it("spares a stream that was created while the request was pending", async () => {
    const server = cluster().once(deletion, () => {
      server.put(streamInfo({}, 1, 1002)).clock.time += 5_000;
      throw timedOut();
    });
    await server.api.deleteStream("S");
    assert.deepEqual(server.writes, [deletion]);
  });

  it("is not retried until the server confirms that the old stream still exists", async () => {
    for (const [createdAt, expected] of [
      [1001, [deletion]],
      [100, [deletion, deletion]],
    ] as const) {
      const server = cluster().put(streamInfo({}, 5, createdAt));
      await server.fail(deletion, timedOut(), 1).fail("STREAM.INFO.S", timedOut(), 3).api.deleteStream("S");
      assert.deepEqual(server.writes, expected);
    }
  });

  it("fails with its own timeout if the outcome stays unknown", async () => {
    const server = cluster().fail(deletion, timedOut(deletion)).fail("STREAM.INFO.S", timedOut());
    await assert.rejects(server.api.deleteStream("S"), { code: "TIMEOUT", context: { subject: deletion } });
    assert.deepEqual(server.writes, [deletion]);
  });

  it("succeeds if the stream is gone, and reports other errors without a retry", async () => {
    await cluster().fail(deletion, timedOut()).api.deleteStream("S");
    for (const server of [
      cluster().fail(deletion, permissionError()),
      cluster().fail(deletion, timedOut()).fail("STREAM.INFO.S", permissionError()),
    ]) {
      await assert.rejects(server.api.deleteStream("S"), { code: "PERMISSION_DENIED" });
      assert.deepEqual(server.writes, [deletion]);
    }
  });
});

describe("a name without a stream", () => {
  const isUnused = (server: FakeServer) => isUnusedName(server.api, "S", server.context);

  it("is unused only if every response says that the stream is missing", async () => {
    assert.equal(await isUnused(cluster()), true);
    for (let responses = 0; responses < 8; responses++) {
      const server = cluster()
        .fail("STREAM.INFO.S", notFound, responses)
        .on("STREAM.INFO.S", () => streamInfo(), 1);
      assert.equal(await isUnused(server), false, `found after ${responses} responses`);
    }
    assert.equal(
      await isUnused(cluster().put(streamInfo()).fail("STREAM.INFO.S", notFound)),
      false,
      "a leader responds",
    );
  });

  it("is not unused if a stream appears within a second", async () => {
    const server = cluster();
    const clock = new TestClock();
    const result = isUnusedName(server.api, "S", { clock });
    await clock.advance(1_000);
    server.put(streamInfo());
    await clock.advance(1_000);
    assert.equal(await result, false);
  });

  it("is not unused if its replicas are silent or offline", async () => {
    for (const error of [timedOut(), serverError(ApiErrorCode.streamOffline)]) {
      assert.equal(await isUnused(cluster().once("STREAM.INFO.S").fail("STREAM.INFO.S", error, 6)), false);
      await assert.rejects(isUnused(cluster().fail("STREAM.INFO.S", error, 1)), { code: error.code });
    }
  });

  it("is freed only after a stalled restore request in a cluster", async () => {
    const stalled = ApiErrorCode.streamRestoreFailed;
    const cases = [
      [cluster(), stalled, [deletion]],
      [cluster().put(streamInfo()), stalled, []],
      [cluster().fail("STREAM.INFO.S", timedOut()), stalled, []],
      [cluster(), ApiErrorCode.nameExistsCannotRestore, []],
      [new FakeServer(), stalled, []],
    ] as const;
    for (const [server, code, writes] of cases) {
      server.fail("STREAM.RESTORE.S", serverError(code));
      const options = { ...server.context, config: { name: "S" }, archive: Readable.from([]) };
      await assert.rejects(restoreStream(server.api.connection, options), {
        code: code === stalled ? "RESTORE_FAILED" : "STREAM_EXISTS",
      });
      assert.deepEqual(server.writes, writes);
    }
  });
});

it("detaches only the chosen sources, and reattaches them even after a timeout", async () => {
  const server = cluster().put(
    streamInfo({ subjects: [], sources: [{ name: "A" }, { name: "B" }], metadata: { team: "a" }, duplicate_window: 0 }),
  );
  const { config } = server.get();
  let detached = config;
  server.once("STREAM.UPDATE.S", (body) => {
    detached = server.put(streamInfo(body)).get().config;
    throw timedOut();
  });
  await assert.rejects(
    reconnectSources(server.api, config, ({ name }) => name === "A"),
    { code: "TIMEOUT" },
  );
  assert.deepEqual([detached.sources, server.get().config], [[{ name: "B" }], config]);
  assert.deepEqual(withAllSources(withoutSources(detached, () => true)), config);
});
