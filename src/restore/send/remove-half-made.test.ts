import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { SketchServer, sketchStream } from "../../../test/support/sketch-server.ts";
import { SleeplessClock } from "../../../test/support/test-clock.ts";
import { type ErrorCode, RelightError } from "../../errors.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { setAside, withCreationMark } from "../../jetstream/set-aside-config.ts";
import { systemClock } from "../../system/clock.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { isStub, removeHalfMade } from "./remove-half-made.ts";

const at = (ms: number): string => new Date(ms).toISOString();
const backupCreatedMs = 1_000;
const startedMs = 500_000;
const failedMs = 510_000;
const config: StreamConfig = { name: "S", subjects: ["s"] };

/** The backup has 6 messages, and ends at sequence 10. */
const restore = (plan: object = {}, fields: object = {}): PreparedRestore =>
  ({
    plan: { stream: "S", action: "create", route: "as-is", format: "v2", config, ...plan },
    backup: { created: at(backupCreatedMs) },
    facts: { messages: 6, streamLastSequence: 10 },
    content: { basis: "verified" },
    ...fields,
  }) as PreparedRestore;
const unverified = (plan: object = {}): PreparedRestore => restore(plan, { content: { basis: "described" } });

const stream = (createdMs: number, messages = 6, last_seq = 10, fields: Partial<StreamInfo> = {}): StreamInfo =>
  sketchStream({ messages, last_seq }, {}, { created: at(createdMs), ...fields });
const own = stream(startedMs + 100);
const failed = (code: ErrorCode): RelightError => new RelightError(code, "it failed");

async function cleanUp(server: SketchServer, prepared = restore(), code: ErrorCode = "RESTORE_FAILED") {
  const clock = Object.assign(new SleeplessClock(), { time: failedMs });
  // The clean-up has to work after Ctrl-C too.
  const context = { clock, signal: AbortSignal.abort() };
  const left = await removeHalfMade(context, server.session, prepared, failed(code), startedMs);
  return { left, waitedMs: clock.time - failedMs };
}

/** `kept`: the stream is still there, and the error says so. */
async function assertFates(
  prepared: PreparedRestore,
  cases: Record<string, readonly [StreamInfo, "deleted" | "kept"]>,
): Promise<void> {
  for (const [name, [found, fate]] of Object.entries(cases)) {
    const server = new SketchServer({ stream: found, isClustered: true });
    const { left } = await cleanUp(server, prepared);
    assert.deepEqual([server.stream, left !== undefined], fate === "kept" ? [found, true] : [undefined, false], name);
  }
}

beforeEach(() => void mock.method(systemClock, "sleep", async () => {}));
afterEach(() => mock.reset());

describe("the stream that a failed restore deletes", () => {
  it("has nothing that the backup lacks", async () => {
    await assertFates(restore(), {
      "as large as the backup": [own, "deleted"],
      empty: [stream(startedMs, 0, 0), "deleted"],
      "one more message": [stream(startedMs, 7, 10), "kept"],
      "one more sequence": [stream(startedMs, 6, 11), "kept"],
    });
    await assertFates(restore({ route: "by-message" }), {
      "its gaps are filled": [stream(startedMs, 10, 10), "deleted"],
      "one more message": [stream(startedMs, 11, 11), "kept"],
    });
  });

  it("was created since the run began, by the server's clock, or at the time that the backup says", async () => {
    const byClock = (aheadMs: number, createdMs: number): StreamInfo =>
      stream(createdMs + aheadMs, 6, 10, { ts: at(failedMs + aheadMs) });
    await assertFates(restore(), {
      "within the margin": [stream(startedMs - 2_000), "deleted"],
      "before it": [stream(startedMs - 2_001), "kept"],
      "a slow clock, since": [byClock(-60_000, startedMs), "deleted"],
      "a fast clock, since": [byClock(60_000, startedMs), "deleted"],
      "a fast clock, before": [byClock(60_000, startedMs - 2_001), "kept"],
      "as in the backup": [stream(backupCreatedMs), "deleted"],
      "just after that": [stream(backupCreatedMs + 1), "kept"],
    });
    await assertFates(restore({}, { backup: {} }), { "the backup does not say": [stream(backupCreatedMs), "kept"] });
  });

  it("is still closed and has this run's mark, if it was sent like that", async () => {
    const closed = (mark: string): StreamConfig => withCreationMark(setAside(config, "restored"), mark);
    for (const prepared of [restore({ config: closed("a") }), unverified({ config: closed("a") })]) {
      await assertFates(prepared, {
        "the same mark": [{ ...own, config: closed("a") }, "deleted"],
        "another mark": [{ ...own, config: closed("b") }, "kept"],
        open: [own, "kept"],
      });
    }
    await assertFates(restore({ config: setAside(config, "restored") }), {
      closed: [{ ...own, config: setAside(config, "restored") }, "deleted"],
      blocked: [{ ...own, config: setAside(config, "blocked") }, "kept"],
      open: [own, "kept"],
    });
  });

  it("is no open one, if the end of the backup was never sent", async () => {
    await assertFates(unverified(), { new: [own, "kept"], "as in the backup": [stream(backupCreatedMs), "kept"] });
  });

  it("is none after a merge, if the name was taken, or if a single server never got the end", async () => {
    for (const [prepared, code] of [
      [restore({ action: "merge" }), "RESTORE_FAILED"],
      [restore(), "STREAM_EXISTS"],
      [unverified(), "RESTORE_FAILED"],
    ] as const) {
      const server = new SketchServer({ stream: own });
      assert.deepEqual([(await cleanUp(server, prepared, code)).left, server.stream], [undefined, own]);
    }
  });
});

describe("the clean-up after a failed restore", () => {
  const refusing = (refused: string, error: unknown = new Error("refused")) => {
    return (request: string): void => {
      if (request === refused) throw error;
    };
  };

  it("frees a name that a cluster has kept without a stream", async () => {
    const server = new SketchServer({ hasStub: true, isClustered: true });
    assert.deepEqual([(await cleanUp(server, unverified())).left, server.hasStub], [undefined, false]);
  });

  it("takes a name for a stub only in a cluster that lists it and has no such stream", async () => {
    const servers = [
      { hasStub: true, isClustered: true },
      { hasStub: true },
      { isClustered: true },
      { stream: own, isClustered: true },
    ];
    const found = await Promise.all(servers.map((one) => isStub(new SketchServer(one).session, "S")));
    assert.deepEqual(found, [true, false, false, false]);
  });

  it("ends at once if a refusal has left nothing", async () => {
    const server = new SketchServer();
    assert.deepEqual([await cleanUp(server), server.deletions], [{ left: undefined, waitedMs: 0 }, 0]);
  });

  it("waits for the stream that a server completes after the transfer was cut off", async () => {
    for (const code of ["CONNECTION_LOST", "TIMEOUT", "CANCELLED"] as const) {
      let looks = 0;
      const server = new SketchServer();
      server.onRequest = (request) => {
        if (request === "find" && ++looks === 21) server.stream = own;
      };
      const { left } = await cleanUp(server, restore(), code);
      assert.deepEqual([left, server.stream, server.deletions], [undefined, undefined, 1], code);
    }
  });

  it("keeps a stream that somebody creates after the deletion", async () => {
    const other = stream(failedMs, 20, 20);
    const server = new SketchServer({ stream: own });
    server.onRequest = () => {
      if (server.deletions > 0) server.stream = other;
    };
    assert.doesNotMatch((await cleanUp(server)).left ?? "half-made", /half-made/);
    assert.deepEqual([server.stream, server.deletions], [other, 1]);
  });

  it("tells why a stream or a stub could not be deleted, and does not try for long", async () => {
    for (const fields of [{ stream: own }, { hasStub: true, isClustered: true }]) {
      const { left, waitedMs } = await cleanUp(new SketchServer({ ...fields, onRequest: refusing("delete") }));
      assert.match(left ?? "", /\(refused\)$/);
      assert.equal(waitedMs, 1_500);
    }
  });

  it("names the command to check with if the server never answers, and a cluster gets more advice", async () => {
    const leftOn = async (isClustered: boolean): Promise<string> =>
      (await cleanUp(new SketchServer({ isClustered, onRequest: refusing("find") }))).left ?? "";
    assert.match(await leftOn(false), /\(refused\).*relight stream info S$/);
    assert.match(await leftOn(true), /\(refused\).*relight stream info S\../);
  });

  it("does not fail if the connection is closed, and so knows nothing of its server", async () => {
    const { session } = new SketchServer({ onRequest: refusing("find") });
    Object.assign(session.api.connection, { info: undefined });
    const error = failed("CONNECTION_LOST");
    assert.ok(await removeHalfMade({ clock: new SleeplessClock() }, session, restore(), error, startedMs));
    assert.equal(await isStub(session, "S"), false);
  });

  it("does not call the stream gone if the last look fails", async () => {
    const clock = Object.assign(new SleeplessClock(), { time: failedMs });
    let looksAtEnd = 0;
    const onRequest = (): void => {
      if (clock.time >= failedMs + 7_000 && ++looksAtEnd > 1) throw new Error("refused");
    };
    const { session } = new SketchServer({ onRequest });
    assert.match((await removeHalfMade({ clock }, session, restore(), failed("TIMEOUT"), startedMs)) ?? "", /refused/);
  });
});
