import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { hour, sequences } from "../../../test/support/sketch-backup.ts";
import { SleeplessClock } from "../../../test/support/test-clock.ts";
import { WrittenRepository } from "../../../test/support/written-repository.ts";
import { LogWriter } from "./log-writer.ts";

const changeOf = (stream: string) => ({
  account: "APP",
  stream,
  created: hour(0),
  chain: "a",
  previous: hour(1),
  number: 1,
  after: 0,
  came: sequences(1, 0),
  marks: [],
  segments: [],
});

async function openWriter(onPut: (attempt: number) => unknown) {
  const names: string[] = [];
  const repository = (await WrittenRepository.init()).open({
    put: async (name) => void (await onPut(names.push(name))),
  });
  const clock = new SleeplessClock();
  const stop = new AbortController();
  const gather = (): void => writer.add(changeOf("BUFFERED"));
  const writer = new LogWriter(repository, { clock, signal: stop.signal, now: Date.now, onTrouble: () => {}, gather });
  return { writer, names, clock, stop };
}

describe("the log writer", () => {
  it("writes one object at a time, and a flush waits only for the changes before it", async () => {
    const uploads = [1, 2].map(() => ({ started: Promise.withResolvers<void>(), done: Promise.withResolvers<void>() }));
    const { writer, names } = await openWriter((attempt) => {
      uploads[attempt - 1]?.started.resolve();
      return uploads[attempt - 1]?.done.promise;
    });
    const flushed: string[] = [];
    const write = async (stream: string): Promise<void> => {
      writer.add(changeOf(stream));
      await writer.flush();
      flushed.push(stream);
    };
    const firstBatch = Promise.all([write("A"), write("B")]);
    await uploads[0]?.started.promise;
    const secondBatch = Promise.all([write("C"), write("D")]);
    await nextTurn();
    assert.deepEqual([names.length, flushed.length], [1, 0]);
    uploads[0]?.done.resolve();
    await firstBatch;
    await uploads[1]?.started.promise;
    assert.deepEqual(flushed, ["A", "B"]);
    assert.deepEqual(writer.unstored?.context.streams, ["APP/C", "APP/D"]);
    uploads[1]?.done.resolve();
    await secondBatch;
    await write("E");
    await writer.flush();
    assert.deepEqual([names.length, new Set(names).size, writer.heldBytes, writer.unstored], [3, 3, 0, undefined]);
  });

  it("retries the same object with backoff, and reports its streams if it is stopped", async () => {
    const { writer, names, clock, stop } = await openWriter((attempt) => {
      if (attempt === 8) stop.abort();
      throw new Error("the store is down");
    });
    writer.add(changeOf("A"));
    await writer.flush();
    assert.deepEqual(
      [names.length, new Set(names).size, clock.longestSleep, writer.lastStored],
      [8, 1, 5_000, undefined],
    );
    assert.deepEqual(writer.unstored?.context.streams, ["APP/A"]);
  });

  it("collects buffered messages when it is full, so that paused readers continue", async () => {
    const { writer, names } = await openWriter(() => {});
    writer.hold(24 * 1024 * 1024);
    assert.equal(writer.isFull, true);
    await writer.room();
    assert.deepEqual([writer.heldBytes, names.length], [0, 1]);
  });
});
