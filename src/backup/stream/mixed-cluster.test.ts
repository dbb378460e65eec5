/** A cluster during an upgrade: the leader of a stream may not support what the connected server supports. */
import assert from "node:assert/strict";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { compareStreams } from "../../../test/support/compare-streams.ts";
import { describeDifferences } from "../../../test/support/difference.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { readMessages } from "../../../test/support/read-messages.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { createConsumer, createStream, deleteMessage } from "../../../test/support/stream-setup.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { LocalCluster } from "../../drill/servers/local-cluster.ts";
import { directorySources } from "../../source/directory-source.ts";
import { backupStream } from "./backup-stream.ts";

const tool = "relight test";
const versions: Readonly<Record<string, string>> = { n1: "2.15", n2: "2.14", n3: "2.14" };

describe("a stream in memory in a cluster of nats-servers 2.14 and 2.15", () => {
  let cluster: LocalCluster;
  let directory: string;
  before(async () => {
    directory = await mkdtemp(join(tmpdir(), "relight-story-"));
    cluster = await LocalCluster.start({
      version: "2.15",
      node: (name) => ({ version: versions[name] ?? "2.15", tags: [name] }),
    });
  });
  after(async () => {
    await cluster?.stop();
    await rm(directory, { recursive: true, force: true });
  });

  const urlOf = (node: string): string => cluster.servers.find(({ name }) => name === node)?.url ?? "";

  for (const [asked, leader] of [
    ["n1", "n2"],
    ["n2", "n1"],
    ["n1", "n1"],
  ] as const) {
    it(`is backed up through ${versions[asked]} with a leader of ${versions[leader]}, and restored the same way`, async () => {
      await using session = await openTestSession(urlOf(asked));
      const { connection: nc } = session.api;
      const name = `CACHE_${asked}_${leader}`;
      await createStream(nc, { name, subjects: [`${name}.>`], storage: "memory", placement: { tags: [leader] } });
      await createConsumer(nc, name, { durable_name: "reader" });
      await publishAll(
        nc,
        Array.from({ length: 700 }, (_, index) => ({ subject: `${name}.${index % 5}`, payload: `${index}` })),
      );
      for (const sequence of [300, 700]) await deleteMessage(nc, name, sequence, false);
      const info = await session.api.streamInfo(name);
      assert.equal(info.cluster?.leader, leader);
      const original = await readStream(nc, name);
      const path = join(directory, name);
      const { manifest } = await backupStream(session, { stream: name, directory: path, tool });
      assert.deepEqual([manifest.archive.format, manifest.attempts], ["v2", 1]);
      assert.equal(/read individually/.test(manifest.notes.join()), versions[leader] === "2.14" || asked === "n2");
      const held = readMessages(await readFile(join(path, manifest.archive.name)));
      assert.equal(held.length, 698);
      assert.deepEqual([held.at(-1)?.sequence, manifest.content.streamLastSequence], [699, 700]);
      assert.deepEqual(
        manifest.content.consumers.map((consumer) => consumer.name),
        ["reader"],
      );

      await session.api.deleteStream(name);
      const stored = await readBackup(path);
      // A new session has seen no stream, so it may learn of the older servers only from their rejection.
      await using fresh = await openTestSession(urlOf(asked));
      const [result] = await restoreStreams(fresh, { sources: directorySources(stored), ifExists: "fail", tool });
      assert.equal(result?.status, "restored", JSON.stringify(result));
      const differences = compareStreams(original, await readStream(nc, name), { streamState: ["last_ts"] });
      assert.equal(describeDifferences(differences), "");
      await session.api.deleteStream(name);
    });
  }
});
