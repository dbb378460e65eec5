import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { TestClock } from "../../test/support/test-clock.ts";
import type { LockApi } from "./lock-channel.ts";
import { isStreamLocked, StreamLock } from "./stream-lock.ts";

/** Returns a function that connects one more process to an in-memory subject. */
function newNetwork() {
  const clock = new TestClock();
  const listeners = new Set<(error: null, message: object) => void>();
  const connect = (prefix = "$JS.API") => {
    const link = { isMuted: false };
    const connection = {
      isClosed: () => false,
      isDraining: () => false,
      flush: () => nextTurn(),
      request: () => Promise.reject(listeners.size > 0 ? { name: "TimeoutError" } : new Error("no responders")),
      subscribe: (_: string, { callback }: { callback: () => void }) => {
        listeners.add(callback);
        return { unsubscribe: () => listeners.delete(callback) };
      },
      publish: (_: string, text: string) => {
        if (!link.isMuted) for (const listener of listeners) setImmediate(listener, null, { string: () => text });
      },
    };
    const api = { connection, prefix } as unknown as LockApi;
    return { link, api, lock: new StreamLock({ clock }, api) };
  };
  /** Lets a second pass, and returns the result, the error's code, or "pending". */
  const settle = async (work?: Promise<unknown>): Promise<unknown> => {
    const result = work?.catch(({ code }) => code);
    for (let step = 0; step < 20; step++) await clock.advance(50);
    return await Promise.race([result, "pending"]);
  };
  return { clock, connect, settle, listeners };
}

describe("the stream lock, over a fake connection", () => {
  it("takes all streams or none, separately for each domain", async () => {
    const { connect, settle } = newNetwork();
    const holder = connect().lock;
    await settle(holder.take(Array.from({ length: 401 }, (_, index) => `S${index}`)));
    const { lock } = connect();
    for (const name of ["S0", "S199", "S200", "S400"]) assert.equal(await settle(lock.take(["S", name])), "LOCKED");
    assert.equal(await settle(holder.take(["S", "S0"])), undefined);
    assert.equal(await settle(connect().lock.isTaken("S")), true);
    assert.equal(await settle(connect("$JS.hub.API").lock.take(["S"])), undefined);
  });

  it("separates the locks of one connection, and unsubscribes with the last", async () => {
    const { clock, connect, settle, listeners } = newNetwork();
    const { api, lock } = connect();
    await settle(lock.take(["S"]));
    {
      using sibling = new StreamLock({ clock }, api);
      sibling.release(["S"]);
      await sibling.take(["T"]);
      assert.equal(await settle(sibling.take(["S"])), "LOCKED");
    }
    assert.deepEqual(
      [await isStreamLocked(api, "S"), await isStreamLocked(api, "T"), listeners.size],
      [true, false, 1],
    );
    lock[Symbol.dispose]();
    assert.equal(listeners.size, 0);
  });

  it("expires only while its holder is silent, who then waits and learns of the takeover", async () => {
    const { clock, connect, settle } = newNetwork();
    const { link, lock: holder } = connect();
    const rival = connect().lock;
    await settle(holder.take(["S", "T", "U"]));
    await clock.advance(60_000);
    assert.equal(await holder.confirm({ clock }, "S"), false);
    link.isMuted = true;
    await clock.advance(4_000);
    assert.equal(await rival.isTaken("S"), true);
    await clock.advance(2_100);
    await settle(rival.take(["S", "U"]));
    rival.release(["U"]);
    await settle();
    assert.deepEqual([await holder.confirm({ clock }, "U"), holder.wasContested("S")], [true, true]);
    const confirmed = holder.confirm({ clock }, "S");
    link.isMuted = false;
    await clock.advance(3_000);
    assert.deepEqual([await settle(confirmed), await rival.isTaken("T")], ["pending", false]);
    rival.release(["S"]);
    assert.deepEqual([await settle(confirmed), await rival.isTaken("S")], [true, true]);
    assert.deepEqual([await holder.confirm({ clock }, "S"), await holder.confirm({ clock }, "T")], [false, true]);
  });

  it("SH-14: gives the turn to one caller at a time", async () => {
    const { connect, settle } = newNetwork();
    const { lock } = connect();
    const holders: (() => void)[] = [];
    for (const caller of [lock, lock, connect().lock, connect().lock])
      void caller.turn().then((pass) => holders.push(pass));
    for (let turns = 0; turns < 4; turns++) {
      for (let seconds = 0; seconds < 10; seconds++) await settle();
      assert.equal(holders.length, 1);
      holders.pop()?.();
    }
  });
});
