import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { runRelight, startRelight } from "../../../test/support/relight-process.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { UnrulyS3 } from "../../../test/support/unruly-s3.ts";
import { newestEntries } from "../../repository/log/latest-followed.ts";
import { Repository } from "../../repository/repository.ts";
import { openStore } from "../../repository/store/store-kinds.ts";

const kinds = [{}, { retention: "workqueue" }, { max_msgs_per_subject: 1_000 }] as const;
const cases = [
  { streams: 200, rounds: 75, bytes: 20_000 },
  { streams: 200, rounds: 1_000, bytes: 500 },
  { streams: 30, rounds: 12, bytes: 900_000 },
  { streams: 3, rounds: 2, bytes: 30_000_000 },
];

describe("a follower after an outage of the store", () => {
  for (const { streams, rounds, bytes } of cases) {
    it(`FO-8: catches up with ${streams} streams that got ${rounds} messages of ${bytes} bytes each`, async (t) => {
      await using story = await StoryServer.start("2.15", { config: "max_payload: 32MB\nmax_pending: 64MB" });
      await using s3 = await UnrulyS3.start();
      const address = `s3://${s3.bucket}/nats`;
      const where = ["-r", address, "--s3-endpoint", s3.endpoint];
      const store = await openStore(address, { s3Endpoint: s3.endpoint });
      const repository = await Repository.init(store, undefined);
      const names = Array.from({ length: streams }, (_, index) => `S${index}`);
      for (const [index, name] of names.entries())
        await createStream(story.nc, { name, subjects: [name], ...kinds[index % kinds.length] });
      const words = ["backup", "--follow", "--snapshot-every", "1h", ...where, "-s", story.server.url];
      const { child, ended } = startRelight(story.directory, words);
      t.after(() => child.kill("SIGKILL"));
      let said = "";
      for (const output of [child.stdout, child.stderr]) output?.on("data", (text) => (said += text));
      const publish = (payload: Uint8Array): Promise<unknown> =>
        publishAll(
          story.nc,
          names.map((subject) => ({ subject, payload })),
        );
      const has = (last: number): Promise<void> =>
        eventually(async () => {
          const entries = [...(await newestEntries(repository)).values()];
          assert.equal(entries.filter(({ lastSequence }) => lastSequence === last).length, streams, said.slice(-2_000));
        }, 2_000);
      await eventually(() => assert.equal(said.match(/ is (polled|backed up in real time)/g)?.length, streams));
      await publish(randomBytes(10));
      await has(1);

      s3.fault = ({ method }) => (method === "PUT" ? "busy" : undefined);
      for (let round = 0; round < rounds; round++) await publish(randomBytes(bytes));
      await eventually(() => assert.match(said, /writing to the repository failed/));
      s3.fault = () => undefined;
      const began = performance.now();
      await has(1 + rounds);
      const seconds = Math.round((performance.now() - began) / 1_000);
      const status = process.platform === "linux" ? readFileSync(`/proc/${child.pid}/status`, "utf8") : "VmHWM: 0";
      const mib = Math.round(Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]) / 1024);
      t.diagnostic(`caught up in ${seconds} s, with at most ${mib} MiB`);
      child.kill("SIGTERM");
      assert.equal((await ended).code, 0, said.slice(-2_000));
      assert.doesNotMatch(said, /paused until the next snapshot/);
      const verified = await runRelight(story.directory, ["verify", "--read-data", ...where]);
      assert.equal(verified.code, 0, verified.stdout + verified.stderr);
      assert.ok(mib < (bytes > 2 ** 20 ? 900 : 500), `${mib} MiB`);
    });
  }
});
