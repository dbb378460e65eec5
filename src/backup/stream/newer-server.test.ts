/** What the next nats-server may bring: settings and archives that no known one has. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { archiveV2 } from "../../../test/support/natsarc-writer.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { packS2 } from "../../../test/support/test-archive.ts";
import { writeBackup } from "../../../test/support/write-backup.ts";
import { formatOf } from "../../archive/format-of.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { verifyBackup } from "../../archive/verify-backups.ts";
import { RelightError } from "../../errors.ts";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import { directorySources } from "../../source/directory-source.ts";
import { backupStream } from "./backup-stream.ts";
import { whyNoSnapshots } from "./why-no-snapshots.ts";

const tool = "relight test";
const messages = [1, 2, 3].map((sequence) => ({ name: "a", sequence, time: BigInt(Date.now()) * 1_000_000n }));
const nextMagic = packS2(archiveV2({ messages }).with(7, "2".charCodeAt(0)), { compress: false });
const unsupported = { code: "ARCHIVE_UNSUPPORTED", exitCode: 1, message: /newer than this version of Relight/ };

describe("an archive of a newer server", () => {
  it("is replaced by single messages if it looks damaged, but not that of a known server", () => {
    const error = new RelightError("SNAPSHOT_INCOMPLETE", "", { cause: new RelightError("ARCHIVE_DAMAGED", "") });
    const why = (version: string, thrown = error) =>
      whyNoSnapshots(parseServerVersion(version) ?? assert.fail(), { config: { name: "S" } }, thrown);
    assert.match(why("2.16.0") ?? "", /cannot read snapshots from the newer nats-server 2\.16\.0/);
    assert.equal(why("2.15.9"), undefined);
    assert.equal(why("2.16.0", new RelightError("SNAPSHOT_INCOMPLETE", "")), undefined);
  });
});

describe("a backup of a newer server", () => {
  it("restores without the new settings, and is made message by message if the format is new", async () => {
    await using story = await StoryServer.start("2.15");
    const { session } = story;
    const metadata = { "_nats.req.level": "6" };
    const config = {
      name: "S",
      subjects: ["a"],
      next: true,
      republish: { src: ">", dest: "b.>", next: true },
      metadata,
    };
    const consumers = { c: { config: { durable_name: "c", ack_policy: "explicit", next: 1, metadata } } };
    const restore = async (path: string, ifExists: "fail" | "replace") =>
      (await restoreStreams(session, { sources: directorySources(await readBackup(path)), ifExists, tool }))[0];

    const readable = writeBackup(story.path("v2"), packS2(archiveV2({ messages, consumers })), {
      format: "v2",
      config,
    });
    const restored = await restore(readable, "fail");
    assert.equal(restored?.status, "restored", JSON.stringify(restored));
    assert.match(restored.plan.changes.join(), /^next: removed.*republish\.next: removed/);
    // A server reads the stored settings strictly when it starts.
    await story.server.kill();
    await story.server.launch();
    const { state } = await eventually(() => session.api.streamInfo("S"));
    assert.deepEqual([state.messages, (await session.api.consumers("S")).consumers.length], [3, 1]);

    const unreadable = writeBackup(story.path("v3"), nextMagic, { format: "v2", config });
    const [source = assert.fail()] = await readBackup(unreadable);
    assert.throws(() => formatOf(source.archive), unsupported);
    await assert.rejects(verifyBackup({}, { source }), unsupported);
    const refused = await restore(unreadable, "replace");
    assert.equal(refused?.status === "failed" && refused.error.code, "ARCHIVE_UNSUPPORTED");

    // Snapshots have a connection of their own, which goes to a stand-in for the newer server.
    await using standIn = await StoryServer.start("2.15", { jetStreamEnabled: false });
    standIn.nc.subscribe("$JS.API.STREAM.SNAPSHOT.S", {
      callback: (_, request) => {
        request.respond(JSON.stringify({ config, state }));
        const { deliver_subject: subject } = request.json<{ deliver_subject: string }>();
        standIn.nc.publish(subject, nextMagic, { reply: "ack" });
        standIn.nc.publish(subject);
      },
    });
    await standIn.nc.flush();
    const mixed = { ...session, dedicate: standIn.session.dedicate };
    const { manifest } = await backupStream(mixed, { stream: "S", directory: story.path("new"), tool });
    assert.deepEqual([manifest.content.messages, manifest.content.consumers.length], [3, 1]);
    assert.match(manifest.notes.join(), /read individually .*does not support the server's snapshot format/);
  });
});
