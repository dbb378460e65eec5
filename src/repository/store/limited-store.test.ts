import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { itIsAStore } from "../../../test/support/store-tests.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { temporaryStore } from "../../../test/support/temporary-store.ts";
import { SleeplessClock } from "../../../test/support/test-clock.ts";
import { UnrulyS3 } from "../../../test/support/unruly-s3.ts";
import { DiskStore } from "./disk/disk-store.ts";
import { limitedStore } from "./limited-store.ts";
import { s3Store } from "./s3/s3-store.ts";
import type { Store } from "./store.ts";

const mebibyte = 1024 * 1024;

/** Puts and gets 4 MiB in several objects at once, with limits of 1 and 2 MiB a second. */
async function takesItsTime(store: Store): Promise<void> {
  const clock = new SleeplessClock();
  const limited = limitedStore(store, { upload: mebibyte, download: 2 * mebibyte }, clock);
  const names = ["packs/1", "packs/2", "packs/3", "packs/4"];
  const bytes = randomBytes(mebibyte);
  const spent = async (work: (name: string) => Promise<unknown>): Promise<number> => {
    const began = clock.now();
    await Promise.all(names.map(work));
    return clock.now() - began;
  };
  const isNear = (ms: number, expected: number): void =>
    assert.ok(Math.abs(ms - expected) < 200, `${ms} ms, not ${expected}`);
  isNear(await spent((name) => limited.put(name, bytes)), 4_000);
  isNear(await spent((name) => limited.get(name)), 2_000);
  isNear(await spent((name) => limited.get(name, { offset: 100, length: mebibyte / 2 })), 1_000);
  // Each of the four waits for small parts of the others, and not for whole objects.
  assert.ok(clock.longestSleep < 500, `${clock.longestSleep} ms`);
}

describe("a store with limits", () => {
  it("transfers at the configured rate, in small parts: a directory", async () => {
    await inTemporaryDirectory((directory) => takesItsTime(new DiskStore(directory)));
  });

  it("transfers at the configured rate, in small parts: a bucket", async () => {
    await using server = await UnrulyS3.start();
    await takesItsTime(s3Store(`s3://${server.bucket}`, { endpoint: server.endpoint }));
  });

  const limits = { upload: mebibyte, download: mebibyte };

  describe("in a directory", () => {
    itIsAStore(async (refusesDeletions) => {
      const opened = await temporaryStore(refusesDeletions);
      return { ...opened, store: limitedStore(opened.store, limits, new SleeplessClock()) };
    });
  });

  describe("in a bucket", () => {
    itIsAStore(async (refusesDeletions) => {
      const server = await UnrulyS3.start();
      if (refusesDeletions) server.amazon.denied.add("s3:DeleteObject");
      const store = s3Store(`s3://${server.bucket}/nats`, { endpoint: server.endpoint });
      return {
        store: limitedStore(store, limits, new SleeplessClock()),
        [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
      };
    });
  });
});
