import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { TestClock } from "../../../../test/support/test-clock.ts";
import { UnrulyS3 } from "../../../../test/support/unruly-s3.ts";
import { s3Store } from "../s3/s3-store.ts";
import { RemoteConnection } from "./remote-connection.ts";
import { RemoteFailure, type RemoteService } from "./remote-service.ts";
import type { Attempt } from "./watched-attempt.ts";

const never = (): Promise<never> => new Promise(() => {});

/** A connection whose requests take their turns from a list. The last turn is repeated. */
function scripted() {
  const clock = new TestClock();
  const connection = new RemoteConnection(async () => ({}) as RemoteService, { clock });
  const run = async (turns: readonly ((attempt: Attempt) => Promise<unknown>)[], sentBytes?: number) => {
    const began = clock.time;
    const signals: AbortSignal[] = [];
    const work = async (attempt: Attempt): Promise<unknown> =>
      await (turns[signals.push(attempt.signal) - 1] ?? turns.at(-1))?.(attempt);
    const ended = connection.run(work, { sentBytes }).then(() => clock.time - began);
    await clock.advance(100_000);
    return { ms: await ended, aborted: signals.map(({ aborted }) => aborted) };
  };
  return { run, takes: (ms: number) => () => clock.sleep(ms) };
}

describe("a request that the store does not answer", () => {
  it("is sent again after a second or two, unless it is large", async () => {
    const { run, takes } = scripted();
    await run([takes(20)]);
    assert.deepEqual(await run([never, takes(20)]), { ms: 1_520, aborted: [true, false] });
    assert.deepEqual(await run([never, never, takes(20)], 0), { ms: 4_520, aborted: [true, true, false] });
    assert.ok((await run([never, takes(20)], 16 << 20)).ms > 60_000);
  });

  it("still succeeds on a slow link, where it soon is sent only once", async () => {
    const { run, takes } = scripted();
    assert.equal((await run([takes(9_000)], 1_000)).ms, 9_000);
    assert.deepEqual(await run([takes(12_000)], 1_000), { ms: 12_000, aborted: [false] });
    assert.deepEqual(await run([takes(15_000)], 1 << 20), { ms: 15_000, aborted: [false] });
    for (let request = 0; request < 20; request++) await run([takes(20)]);
    assert.equal((await run([never, takes(20)])).ms, 1_520);
  });

  it("goes on while the store turns the second one down", async () => {
    const { run, takes } = scripted();
    const conflict = (): Promise<never> => Promise.reject(new RemoteFailure("transient", "conflict"));
    assert.equal((await run([takes(5_000), conflict], 100)).ms, 5_000);
  });

  it("is downloaded only once", async () => {
    const { run, takes } = scripted();
    const download = async ({ moved }: Attempt): Promise<void> => {
      await takes(2_000)();
      for (let part = 0; part < 9; part++) await moved(100).then(takes(1_000));
    };
    const watched = async (attempt: Attempt): Promise<void> => {
      await takes(1_000)();
      wasAborted = attempt.signal.aborted;
    };
    let wasAborted = false;
    assert.equal((await run([download, watched])).ms, 11_000);
    assert.ok(wasAborted);
  });

  for (const overwrites of [false, true]) {
    it(`leaves one object, which can be deleted, in a bucket ${overwrites ? "without" : "with"} conditional writes`, async () => {
      await using server = await UnrulyS3.start();
      server.amazon.isVersioned = true;
      const clock = new TestClock();
      const store = s3Store(`s3://${server.bucket}`, { endpoint: server.endpoint, clock });
      const content = Buffer.from("lease");
      server.fault = async (request) => {
        if (overwrites) delete request.headers["if-none-match"];
        if (request.method !== "PUT" || server.objects.size > 0) return undefined;
        server.amazon.answer(request, content);
        await clock.advance(2_000);
        return await never();
      };
      await store.putBrief("leases/1", content);
      assert.equal(String(await store.get("leases/1")), "lease");
      await store.delete("leases/1");
      assert.equal(server.objects.size, 0);
    });
  }
});
