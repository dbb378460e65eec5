import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { stateOf } from "../../../test/support/following.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { runRelight } from "../../../test/support/relight-process.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream, purgeStream } from "../../../test/support/stream-setup.ts";
import { type Watch, watchedStore } from "../../../test/support/watched-store.ts";
import { RelightError } from "../../errors.ts";
import { type Clock, systemClock } from "../../system/clock.ts";
import { followStreams } from "./follow-streams.ts";
import { followText } from "./follow-text.ts";

/** What `relight backup --follow` does. Its time stands still from the signal on, until the test lets it run out. */
function follow(story: RepositoryStory, watch: Watch = (_, work) => work()) {
  const stop = new AbortController();
  const said: string[] = [];
  let stoppedAt: number | undefined;
  let extraMs = 0;
  const monotonic = (): number => (stoppedAt === undefined ? performance.now() : stoppedAt + extraMs++ / 1_000);
  const clock: Clock = { ...systemClock, monotonic };
  const ended = followStreams(story.repository.through(watchedStore(story.store, watch)), {
    tool: "test",
    connect: async () => ({ sessions: [story.server.session], unreachable: [] }),
    snapshotEveryMs: 3_600_000,
    signal: stop.signal,
    clock,
    onEvent: (event) => said.push(followText(event)),
    onSnapshot: () => {},
  });
  ended.catch(() => {});
  return {
    says: (text: RegExp): Promise<void> => eventually(() => assert.match(said.join("\n"), text)),
    stop: (): Promise<unknown> => {
      stoppedAt ??= performance.now();
      stop.abort();
      return ended;
    },
    runOut: (): void => {
      stoppedAt = (stoppedAt ?? 0) + 60_000;
    },
    async [Symbol.asyncDispose](): Promise<void> {
      void this.stop();
      this.runOut();
      await ended.catch(() => {});
    },
  };
}

async function startWith(...names: readonly string[]): Promise<RepositoryStory> {
  const story = await RepositoryStory.start("2.15", { encrypted: false });
  for (const name of names) {
    await createStream(story.server.nc, { name, subjects: [`${name}.>`] });
    await story.publish(name, 20);
  }
  return story;
}

const lastOf = async ({ repository }: RepositoryStory, stream: string): Promise<number> =>
  (await stateOf(repository, stream)).entry.lastSequence;

describe("a follower that is stopped", () => {
  it("FO-24: first stores new, re-created, purged and lagging streams", async () => {
    await using story = await startWith("AGAIN", "PURGED", "BUSY");
    const { nc, session } = story.server;
    await using follower = follow(story);
    await follower.says(/BUSY is polled/);
    await session.api.deleteStream("AGAIN");
    for (const name of ["AGAIN", "NEW"]) await createStream(nc, { name, subjects: [`${name}.>`] });
    await purgeStream(nc, "PURGED", {});
    const names = ["AGAIN", "NEW", "PURGED", "BUSY"];
    await Promise.all(names.map((name) => story.publish(name, 3)));
    await follower.stop();
    assert.deepEqual(await Array.fromAsync(names, (name) => lastOf(story, name)), [3, 3, 23, 23]);
  });
});

describe("a follower whose snapshot of a new stream does not get on", () => {
  it("FO-23, FO-24: follows a purged stream meanwhile, and names the new one at its end", async () => {
    await using story = await startWith("SMALL");
    const { nc } = story.server;
    const reached = Promise.withResolvers<void>();
    const released = Promise.withResolvers<void>();
    let filled: Promise<unknown> | undefined;
    await using follower = follow(story, async ({ name, bytes }, work) => {
      await filled;
      if (name.startsWith("packs/") && (bytes?.length ?? 0) > 500_000) {
        reached.resolve();
        await released.promise;
      }
      return await work();
    });
    await follower.says(/SMALL is polled/);
    const large = Array.from({ length: 8 }, () => ({ subject: "BIG", payload: randomBytes(900_000) }));
    filled = createStream(nc, { name: "BIG", subjects: ["BIG"] }).then(() => publishAll(nc, large));
    await reached.promise;
    await purgeStream(nc, "SMALL", {});
    await follower.says(/SMALL is paused until the next snapshot[\s\S]*SMALL is polled/);
    await story.publish("SMALL", 2);
    await eventually(async () => assert.equal(await lastOf(story, "SMALL"), 22), 200);
    const ended = follower.stop();
    await new Promise(setImmediate);
    follower.runOut();
    await assert.rejects(ended, {
      message: /latest changes to .*\$G\/BIG\. Cause: a snapshot of the stream is still running/,
    });
    released.resolve();
  });

  it("FO-22: names it with the cause, in its log and for `relight status` on any host, until it moves", async () => {
    await using story = await startWith("OLD");
    let isFull = false;
    await using follower = follow(story, async ({ kind, name }, work) => {
      if (isFull && kind === "put" && name.startsWith("packs/")) throw new RelightError("STORE_FAILED", "over quota");
      return await work();
    });
    await follower.says(/OLD is polled/);
    isFull = true;
    await createStream(story.server.nc, { name: "NEW", subjects: ["NEW.>"] });
    await follower.says(/stalled for \$G\/NEW: no changes saved since .*: over quota/);
    const status = () => runRelight(story.server.directory, ["status", "-r", story.store.address]);
    await eventually(async () => {
      const { code, stdout } = await status();
      assert.match(stdout, /backup of \$G\/NEW has been stalled since .*Cause: over quota/);
      assert.equal(code, 1);
    }, 1_000);
    isFull = false;
    await follower.stop();
    assert.equal((await status()).code, 0);
  });
});
