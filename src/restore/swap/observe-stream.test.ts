import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  FakeServer,
  permissionError,
  second,
  serverError,
  streamInfo,
  withState,
} from "../../../test/support/swap-model/fake-server.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { setAside } from "../../jetstream/set-aside-config.ts";
import { findFresh, knownWithoutLook, liveStream } from "./observe-stream.ts";
import { toStreamMark } from "./stream-mark.ts";
import type { ServerFact } from "./swap-job.ts";

const open = streamInfo();
const blocked = streamInfo(setAside(open.config, "blocked"));
const closed = streamInfo(setAside(open.config, "restored"));
const mark = toStreamMark(open);
const fact = (kind: ServerFact["kind"], fields = {}) => ({ kind, ...fields }) as ServerFact;
const planned = (fields = {}, order = {}) =>
  fact("planned", { work: "swap", live: mark, order: { entry: open, live: open, keeps: true, ...order }, ...fields });
const creation = planned({ work: "create", live: undefined });
const deleting = fact("deleting");
const setback = fact("setback");
const restored = (info = open) => fact("restored", { done: { info } });
const find = (server: FakeServer, facts = [planned()], isSending = false) =>
  findFresh(server.context, server.session, facts, isSending);

describe("the observation of a stream during a swap", () => {
  it("tries to free a name only in a cluster, after the old stream is gone and a restore may have failed", async () => {
    const failed = [planned(), deleting, setback];
    const cases = [
      { facts: failed, mayFree: true },
      { facts: [creation], mayFree: true },
      { facts: [planned({ live: undefined }), setback], mayFree: true },
      { facts: [planned(), setback] },
      { facts: [planned(), deleting] },
      { facts: failed, isSending: true },
      { facts: failed, isCluster: false },
    ];
    for (const [index, { facts, isSending, isCluster = true, mayFree = false }] of cases.entries()) {
      const server = new FakeServer({ isCluster }).put(open);
      assert.deepEqual(await find(server, facts, isSending), open);
      // Only `findOrFree` begins by listing the names.
      assert.equal(server.log[0] === "STREAM.NAMES", mayFree, `case ${index}`);
    }
  });

  it("discards a late response, but accepts a consistently slow link", async () => {
    for (const [delays, requests] of [
      [[250], 1],
      [[251], 2],
      [[400, 800], 2],
      [[400, 801], 3],
    ] as const) {
      const server = new FakeServer().put(open);
      for (const ms of delays)
        server.once("STREAM.INFO.S", () => {
          server.clock.time += ms;
        });
      await find(server);
      assert.equal(server.log.length, requests, String(delays));
    }
  });

  it("waits for a stream that was just restored to a cluster, and never mistakes an error for a free name", async () => {
    for (const [isCluster, later, expected] of [
      [true, [restored()], open],
      [true, [restored(), deleting], undefined],
      [true, [restored(), planned()], undefined],
      [false, [restored()], undefined],
    ] as const) {
      const server = new FakeServer({ isCluster }).put(open).on("STREAM.NAMES", () => ({ total: 0 }));
      server.fail("STREAM.INFO.S", serverError(ApiErrorCode.streamNotFound), 3);
      assert.deepEqual(await find(server, [planned(), ...later]), expected);
    }
    await assert.rejects(find(new FakeServer().fail("STREAM.", permissionError())), { code: "PERMISSION_DENIED" });
  });

  it("is skipped only at the start of a new creation, and after it has restored an open stream", () => {
    assert.deepEqual(knownWithoutLook([creation]), { info: undefined });
    assert.deepEqual(knownWithoutLook([creation, restored()]), { info: open });
    for (const facts of [
      [planned()],
      [planned(), restored()],
      [planned({ work: "create", isContinued: true })],
      [creation, restored(closed)],
      [creation, restored(), setback],
    ])
      assert.equal(knownWithoutLook(facts), undefined);
  });

  const observe = (info: StreamInfo, facts = [planned()]) =>
    liveStream(new FakeServer().put(info).session, facts, info);

  it("reads the stage from the configuration, unless the order overrides it", async () => {
    for (const [stage, info] of Object.entries({ open, blocked, closed }))
      assert.deepEqual(await observe(info), { ...mark, stage, differsFromPlan: false });
    assert.equal((await observe(closed, [planned({}, { content: { stageOf: async () => "open" } })])).stage, "open");
  });

  it("detects changed settings and moved messages until a merge has saved the stream", async () => {
    const reconfigured = streamInfo({ max_msgs: 9 });
    const grown = streamInfo({}, 6);
    const withNewerLast = (messages: number) =>
      planned({}, { live: withState(open, { messages, last_ts: second(106) }) });
    const cases: [StreamInfo, ServerFact[], boolean][] = [
      [reconfigured, [planned()], true],
      [reconfigured, [planned({}, { keeps: false })], false],
      [reconfigured, [planned(), fact("saved", { stream: mark, holds: mark })], false],
      [grown, [planned()], false],
      [grown, [withNewerLast(1)], true],
      [grown, [withNewerLast(0)], false],
      [open, [withNewerLast(1)], false],
    ];
    for (const [index, [info, facts, expected]] of cases.entries())
      assert.equal((await observe(info, facts)).differsFromPlan, expected, `case ${index}`);
  });
});
