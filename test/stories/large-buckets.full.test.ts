import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { fillStream } from "../support/fill.ts";
import { jsRequest } from "../support/js-request.ts";
import { type RelightRun, runRelight } from "../support/relight-process.ts";
import { StoryServer } from "../support/story-server.ts";
import { createStream } from "../support/stream-setup.ts";
import { testedVersions } from "../support/tested-versions.ts";

const keys = 100_000;

/** Time limit of one command. Each takes a second or two if the machine is not busy. */
const boundSeconds = 120;

/**
 * Messages that a server may get meanwhile: requests, acknowledgements of a snapshot's pieces, pieces of a restore. A
 * round trip for every 300th key would pass that.
 */
const messageBound = 300;

for (const version of testedVersions(["2.15"], "2.10")) {
  describe(`a bucket with ${keys} keys on nats-server ${version}`, { concurrency: 1 }, () => {
    let story: StoryServer;

    before(async () => {
      story = await StoryServer.start(version, { monitor: true });
      await createStream(story.nc, { name: "KV_large", subjects: ["$KV.large.>"], max_msgs_per_subject: 1 });
      const subjects = Array.from({ length: keys }, (_, row) => `$KV.large.group.${row % 100}.key${row}`);
      await fillStream(story.nc, "KV_large", { messages: keys, size: 64, kind: "random", subjects });
    });
    after(() => story[Symbol.asyncDispose]());

    /**
     * Messages that the server has got from clients. (Its count of API requests leaves out those for single messages.)
     */
    async function received(): Promise<number> {
      const page = await (await fetch(`${story.server.monitorUrl}/varz`)).json();
      return (page as { readonly in_msgs: number }).in_msgs;
    }

    /** Runs a command, and checks its time and the number of its requests. */
    async function bounded(...args: readonly string[]): Promise<RelightRun> {
      const before = await received();
      const began = performance.now();
      const run = await runRelight(story.directory, args);
      const seconds = (performance.now() - began) / 1000;
      const messages = (await received()) - before;
      assert.equal(run.code, 0, run.stderr);
      assert.ok(seconds < boundSeconds, `${args.join(" ")}: ${seconds} s`);
      assert.ok(messages < messageBound, `${args.join(" ")}: ${messages} messages`);
      return run;
    }

    it("the limit works: reading 400 keys one by one would exceed it", async () => {
      const before = await received();
      for (let key = 0; key < 400; key++) {
        await jsRequest(story.nc, "STREAM.MSG.GET.KV_large", { seq: key + 1 });
      }
      assert.ok((await received()) - before > messageBound);
    });

    it("backup, ls, cat, verify and restore do not make a request for each key", async () => {
      const server = ["--server", story.server.url];
      const path = story.path("large");
      await bounded("stream", "backup", "KV_large", path, ...server);
      const listed = (await bounded("archive", "ls", path, "--json")).stdout.trim().split("\n");
      assert.equal(listed.length, keys);
      const { key, revision } = JSON.parse(listed[4_711] as string) as {
        readonly key: string;
        readonly revision: number;
      };
      assert.equal(key.startsWith("group."), true);
      const request = { last_by_subj: `$KV.large.${key}` };
      const { message } = await jsRequest<{ message: { seq: number } }>(story.nc, "STREAM.MSG.GET.KV_large", request);
      assert.equal(message.seq, revision);
      const value = await bounded("archive", "cat", path, String(revision), "--json");
      assert.equal(JSON.parse(value.stdout).subject, `$KV.large.${key}`);
      await bounded("archive", "verify", path);
      await story.session.api.deleteStream("KV_large");
      await bounded("stream", "restore", path, ...server);
      const { state } = await story.session.api.streamInfo("KV_large");
      assert.deepEqual([state.messages, state.num_subjects], [keys, keys]);
    });
  });
}
