/** A wrong guess about a server's version may cost a second transfer, but never a stream. */

import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { compareStreams } from "../../../test/support/compare-streams.ts";
import { describeDifferences } from "../../../test/support/difference.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { answer, fetchMessages } from "../../../test/support/pull.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, createStream, deleteMessage, purgeStream } from "../../../test/support/stream-setup.ts";
import { testedCases } from "../../../test/support/tested-versions.ts";
import { RelightError } from "../../errors.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import { systemClock } from "../../system/clock.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { mayBeFormatError } from "./swap-errors.ts";

const claimVersion = (test: TestContext, version: string): unknown =>
  test.mock.getter(JetStreamApi.prototype, "serverVersion", () => parseServerVersion(version));

const cases = testedCases(
  [{ actual: "2.12", claimed: "2.15.1", encryptionKey: undefined, storage: "file", cause: /tar header/ }],
  { actual: "2.10", claimed: "2.12.8", encryptionKey: "key", storage: "file", cause: /verification/ },
  { actual: "2.10", claimed: "2.15.1", encryptionKey: "key", storage: "file", cause: /tar header/ },
  { actual: "2.14", claimed: "2.15.1", encryptionKey: undefined, storage: "memory", cause: /tar header/ },
);

for (const { actual, claimed, encryptionKey, storage, cause } of cases) {
  it(`SW-06: a ${storage} stream is merged, replaced and created on ${actual} that is taken for ${claimed}`, async (test) => {
    await using story = await RepositoryStory.start(actual, { encrypted: false, encryptionKey });
    const { nc, session } = story.server;
    await createStream(nc, { name: "S", subjects: ["s"], storage, ...(storage === "file" && { compression: "s2" }) });
    await createConsumer(nc, "S", { durable_name: "worker" });
    await publishAll(
      nc,
      Array.from({ length: 600 }, (_, index) => ({ subject: "s", payload: `${index}`.padEnd(20_000) })),
    );
    for (const sequence of [7, 300]) await deleteMessage(nc, "S", sequence, false);
    const original = await readStream(nc, "S", { consumers: false });
    await story.backUp();
    claimVersion(test, claimed);

    for (const ifExists of ["merge", "replace", "fail"] as const) {
      if (ifExists === "fail") await session.api.deleteStream("S");
      else await purgeStream(nc, "S", { keep: 200 });
      const notices: string[] = [];
      const onEvent = (event: StreamRestoreEvent): void => void (event.kind === "notice" && notices.push(event.text));
      await story.restore({}, { ifExists, onEvent });

      const restored = await readStream(nc, "S", { consumers: false });
      assert.equal(describeDifferences(compareStreams(original, restored)), "", ifExists);
      assert.deepEqual(await session.api.consumerNames("S"), ["worker"]);
      assert.equal(notices.length, 1, notices.join());
      assert.match(notices.join(), cause);
    }
  });
}

for (const { actual, isInMemory, what } of [
  { actual: "2.12", isInMemory: false, what: "starts with the plain form" },
  { actual: "2.15", isInMemory: true, what: "keeps the position of an in-memory consumer, which the plain form loses" },
]) {
  it(`SW-06: the rollback of a cancelled replacement on ${actual} ${what}`, async (test) => {
    await using story = await RepositoryStory.start(actual, { encrypted: false });
    const { nc, session } = story.server;
    await createStream(nc, { name: "S", subjects: ["S.>"], compression: "s2" });
    await createConsumer(nc, "S", { durable_name: "worker", deliver_policy: "new", mem_storage: isInMemory });
    await publishAll(
      nc,
      Array.from({ length: 200 }, () => ({ subject: "S.a", payload: "".padEnd(20_000) })),
    );
    await story.backUp();
    await story.publish("S", 5);
    await answer(nc, await fetchMessages(nc, "S", "worker", 10));
    claimVersion(test, "2.15.1");

    const cancellation = new AbortController();
    const events: string[] = [];
    const onEvent = ({ kind }: StreamRestoreEvent): void => {
      if (events.push(kind) && kind === "sending") cancellation.abort();
    };
    const options = { ifExists: "replace", safetySnapshot: true, repository: story.repository, onEvent } as const;
    await assert.rejects(story.restore({}, { ...options, signal: cancellation.signal }), /rolled back/);

    assert.equal((await session.api.streamInfo("S")).state.messages, 205);
    assert.equal((await fetchMessages(nc, "S", "worker", 1))[0]?.sequence, 11);
    assert.ok(!events.includes("notice"), "the rollback needed a second transfer");
  });
}

for (const canRecreate of [true, false]) {
  const outcome = canRecreate ? "recreates it" : "reopens the stream without it if it cannot be recreated";
  it(`SW-03: a rollback whose consumer the server drops ${outcome}`, async (test) => {
    await using story = await RepositoryStory.start("2.14", { encrypted: false });
    const { nc, session } = story.server;
    await createStream(nc, { name: "S", subjects: ["S.>"] });
    await createConsumer(nc, "S", { durable_name: "worker" });
    await story.publish("S", 20);
    await story.backUp();
    await answer(nc, await fetchMessages(nc, "S", "worker", 10));

    const cancellation = new AbortController();
    const onEvent = ({ kind }: StreamRestoreEvent): void => void (kind === "sending" && cancellation.abort());
    const { request } = JetStreamApi.prototype;
    let isRecreated = false;
    test.mock.method(
      JetStreamApi.prototype,
      "request",
      async function (this: JetStreamApi, ...call: Parameters<typeof request>) {
        const [subject] = call;
        if (cancellation.signal.aborted && subject.startsWith("CONSUMER.CREATE.")) {
          if (!canRecreate) throw new RelightError("API_ERROR", "refused");
          isRecreated = true;
        }
        if (cancellation.signal.aborted && subject === "CONSUMER.LIST.S" && !isRecreated)
          await nc.request("$JS.API.CONSUMER.DELETE.S.worker");
        return await request.apply(this, call);
      },
    );
    const clock = { ...systemClock, sleep: (ms: number) => systemClock.sleep(Math.min(ms, 5)) };
    const options = {
      ifExists: "replace",
      safetySnapshot: true,
      repository: story.repository,
      onEvent,
      clock,
    } as const;
    await assert.rejects(
      story.restore({}, { ...options, signal: cancellation.signal }),
      canRecreate ? /rolled back/ : /rolled back.*"worker" could not be recreated/,
    );

    await story.publish("S", 1);
    assert.equal((await session.api.streamInfo("S")).state.messages, 21);
    if (canRecreate) assert.equal((await fetchMessages(nc, "S", "worker", 1))[0]?.sequence, 11);
  });
}

describe("an error is blamed on the archive's format", () => {
  const failure = (context: object, message = "failed") =>
    new RelightError("RESTORE_FAILED", message, { context: { ...context } });

  it("if the server rejects the archive or the read-back differs", () => {
    assert.ok([failure({}), new RelightError("RESTORE_MISMATCH", "differs")].every(mayBeFormatError));
  });

  it("but not if no archive was sent, space ran out, another client interfered or a stream was left", () => {
    const errors = [
      failure({ subject: "$JS.API.STREAM.RESTORE.S" }),
      failure({ errCode: ApiErrorCode.storageExceeded }),
      failure({}, "no space left on device"),
      failure({ overtaken: ["worker"] }),
      failure({ left: "a partial stream" }),
      new RelightError("ARCHIVE_DAMAGED", "damaged"),
    ];
    assert.deepEqual(errors.filter(mayBeFormatError), []);
  });
});
