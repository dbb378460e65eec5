import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../../../test/support/eventually.ts";
import { RepositoryStory } from "../../../../test/support/repository-story.ts";
import { itIsAStore } from "../../../../test/support/store-tests.ts";
import { createStream } from "../../../../test/support/stream-setup.ts";
import { SleeplessClock, TestClock } from "../../../../test/support/test-clock.ts";
import { isLong } from "../../../../test/support/tested-versions.ts";
import { type S3Fault, type S3Request, s3Error, UnrulyS3 } from "../../../../test/support/unruly-s3.ts";
import { forgetSnapshots } from "../../retention/forget.ts";
import { pruneRepository } from "../../retention/prune.ts";
import type { RemoteStore } from "../remote/remote-store.ts";
import { s3Store } from "./s3-store.ts";

/** Returns the fault to inject into a request, if any. */
type Fault = (request: S3Request) => S3Fault | undefined | Promise<S3Fault | undefined>;

const conflict = s3Error(409, "ConditionalRequestConflict");
const faults: Readonly<Record<string, Fault>> = {
  busy: () => "busy",
  cut: () => "cut",
  lost: () => "lost",
  twice: () => "twice",
  conflict: ({ method }) => (method === "PUT" ? conflict : undefined),
  slow: () => sleep(200, undefined),
};

/** Injects the faults in turn, into every fifth request. */
function inTurn(faults: readonly Fault[]): Fault {
  let requests = 0;
  return (request) => (requests++ % 5 === 0 ? faults[Math.floor(requests / 5) % faults.length]?.(request) : undefined);
}

/** After some requests, the server answers everything with 503 for a while. */
function busyForAWhile(clock: TestClock): Fault {
  let requests = 0;
  let until = 0;
  return () => {
    if (requests++ === 3) until = clock.now() + 2_000;
    return clock.now() < until ? "busy" : undefined;
  };
}

describe("a store in an S3 bucket whose server is busy or slow, and loses or repeats requests", () => {
  itIsAStore(async (refusesDeletions) => {
    const server = await UnrulyS3.start();
    if (refusesDeletions) server.amazon.keptDays = 30;
    server.fault = inTurn(Object.values(faults));
    const store = s3Store(`s3://${server.bucket}/nats/east`, {
      endpoint: server.endpoint,
      clock: new SleeplessClock(),
    });
    return { store, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
  });

  it("holds a repository: backups, a prune and a restore survive each of these faults", async () => {
    await using story = await RepositoryStory.start("2.15");
    await using resources = new AsyncDisposableStack();
    await createStream(story.server.nc, { name: "S", subjects: ["S.>"] });
    const troubles: readonly (readonly [string, (clock: TestClock) => Fault, listedLate?: number])[] = [
      ...Object.entries(faults).map(([name, fault]) => [name, () => inTurn([fault])] as const),
      ["busy for a while", busyForAWhile],
      ["lists that lag behind", () => () => undefined, 3],
    ];
    // The tests above already give the store each fault.
    const chosen = troubles.filter(([name]) => isLong || name === "lost" || name === "lists that lag behind");
    const places = await Promise.all(
      chosen.map(async ([trouble, faultOf, listedLate = 0]) => {
        const server = resources.use(await UnrulyS3.start());
        server.listedLate = listedLate;
        const clock = new SleeplessClock();
        const open = (): RemoteStore => s3Store(`s3://${server.bucket}/nats`, { endpoint: server.endpoint, clock });
        const begin = (): void => {
          server.fault = faultOf(clock);
        };
        return { trouble, begin, open, repository: await story.init(open()) };
      }),
    );
    for (let run = 0; run < 2; run++) {
      await story.publish("S", 20);
      for (const { begin } of places) begin();
      await Promise.all(places.map(({ repository }) => story.backUp(repository)));
    }
    await Promise.all(
      places.map(async ({ trouble, begin, repository }) => {
        const packs = (await repository.packs()).length;
        await forgetSnapshots(repository, { last: 1 });
        begin();
        await pruneRepository(repository, { graceMs: 0 });
        // The store's time has whole seconds, and must have passed that of the first step.
        const { deleted } = await eventually(async () => {
          const pruned = await pruneRepository(repository, { graceMs: 0 });
          assert.ok(pruned.deleted.packs > 0, trouble);
          return pruned;
        });
        assert.equal((await repository.packs()).length, packs - deleted.packs, trouble);
      }),
    );
    for (const { trouble, begin, open } of places) {
      begin();
      assert.equal((await story.restored({}, await story.open(open()))).messages.length, 40, trouble);
    }
  });

  it("reports the server's time with the local fraction of a second, and never goes back", async () => {
    await using server = await UnrulyS3.start();
    const clock = new TestClock();
    const store = s3Store(`s3://${server.bucket}`, { endpoint: server.endpoint, clock });
    const second = Math.floor(Date.now() / 1000) * 1000;
    server.clock = () => new Date(second + 500);
    const fractions: number[] = [];
    for (const here of [-4_000, 200, 450, 300, 7_000, 450]) {
      clock.time = second + here;
      fractions.push((await store.now()).getTime() - second);
    }
    assert.deepEqual(fractions, [0, 200, 450, 450, 999, 999]);
  });

  it("keeps locked objects: forget and prune report them, and a later prune deletes them", async () => {
    await using server = await UnrulyS3.start();
    await using story = await RepositoryStory.start("2.15");
    const repository = await story.init(s3Store(`s3://${server.bucket}`, { endpoint: server.endpoint }));
    await createStream(story.server.nc, { name: "S", subjects: ["S.>"] });
    const locked = ({ method }: S3Request): S3Fault | undefined =>
      method === "DELETE" ? s3Error(403, "AccessDenied") : undefined;
    server.fault = locked;
    for (let run = 0; run < 2; run++) {
      await story.publish("S", 5);
      await story.backUp(repository);
    }
    const forget = async (): Promise<readonly (readonly string[])[]> =>
      (await forgetSnapshots(repository, { last: 1 })).map(({ reasons }) => reasons);
    assert.deepEqual(await forget(), [["locked by the store"], ["last"]]);
    server.fault = () => undefined;
    assert.deepEqual(await forget(), [[], ["last"]]);
    await pruneRepository(repository, { graceMs: 0 });
    server.fault = locked;
    const first = await pruneRepository(repository, { graceMs: 0 });
    assert.deepEqual([first.deleted.packs, first.locked.packs > 0], [0, true]);
    server.fault = () => undefined;
    const second = await pruneRepository(repository, { graceMs: 0 });
    assert.deepEqual([second.deleted.packs, second.locked.packs], [first.locked.packs, 0]);
  });
});
