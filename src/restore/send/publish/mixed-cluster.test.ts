/** A cluster during an upgrade, whose oldest server leads nothing, so that no response shows its version. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { eventually } from "../../../../test/support/eventually.ts";
import { restoreStreams } from "../../../../test/support/flat-restores.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { openTestSession } from "../../../../test/support/open-test-session.ts";
import { publishAll } from "../../../../test/support/publish.ts";
import type { StreamFacts } from "../../../../test/support/stream-info.ts";
import { createStream } from "../../../../test/support/stream-setup.ts";
import { readBackup } from "../../../archive/read-backup.ts";
import { backupStream } from "../../../backup/stream/backup-stream.ts";
import { LocalCluster } from "../../../drill/servers/local-cluster.ts";
import { directorySources } from "../../../source/directory-source.ts";

const tool = "relight test";

describe("a memory stream in a cluster of nats-servers 2.11 and 2.12", () => {
  let cluster: LocalCluster;
  let directory: string;
  before(async () => {
    directory = await mkdtemp(join(tmpdir(), "relight-story-"));
    const node = (name: string) => ({ version: name === "n3" ? "2.11" : "2.12", tags: [name] });
    // The old server joins last, so it is not the meta leader.
    cluster = await LocalCluster.start({ version: "2.12", size: 2, node });
    await cluster.add("n3");
    await cluster.ready();
  });
  after(async () => {
    await cluster?.stop();
    await rm(directory, { recursive: true, force: true });
  });

  for (const [name, settings, replicas] of [
    ["REPLICATED", {}, 3],
    ["PLACED", { placement: { tags: ["n3"] } }, 1],
  ] as const) {
    it(`${name}: accepts messages on the old server after its restore`, async () => {
      await using session = await openTestSession(cluster.node("n1").url);
      const { connection: nc } = session.api;
      await createStream(nc, { name, subjects: [name], storage: "memory", ...settings }, { replicas });
      const publish = (payloads: readonly string[]) =>
        publishAll(
          nc,
          payloads.map((payload) => ({ subject: name, payload })),
        );
      await publish(["1", "2", "3"]);
      const path = join(directory, name);
      await backupStream(session, { stream: name, directory: path, tool });
      await session.api.deleteStream(name);

      await using fresh = await openTestSession(cluster.node("n1").url);
      const sources = directorySources(await readBackup(path));
      const [result] = await restoreStreams(fresh, { sources, ifExists: "fail", tool });
      assert.equal(result?.status, "restored", JSON.stringify(result));

      const info = (): Promise<StreamFacts> => jsRequest(nc, `STREAM.INFO.${name}`, undefined, { timeout: 2_000 });
      await eventually(async () => {
        if ((await info()).cluster?.leader === "n3") return;
        await jsRequest(nc, `STREAM.LEADER.STEPDOWN.${name}`, { placement: { preferred: "n3" } }, { timeout: 2_000 });
        assert.fail("n3 is not the leader yet");
      });
      assert.equal((await eventually(info)).config.mirror, undefined);
      await publish(["4"]);
      assert.equal((await info()).state.messages, 4);
      assert.deepEqual((await jsRequest<{ streams: string[] }>(nc, "STREAM.NAMES")).streams, [name]);
      await session.api.deleteStream(name);
    });
  }
});
