import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { markDeletedStreams } from "../../maintenance/overview/deleted-new-streams.ts";
import { recordAuditEvents } from "../../repository/reports/audit-events.ts";
import { recordRestore, restoredState } from "../../repository/restores/restore-records.ts";
import { forgetBackups } from "../../repository/retention/forget.ts";
import { readableSnapshots } from "../../repository/snapshots/latest-entries.ts";
import { selectStreams } from "../../source/select-streams.ts";
import type { RepositoryBackup } from "./backup-to-repository.ts";
import { planBackup } from "./plan-backup.ts";

const expectDeletions = ["T*"];
const backUp = (story: RepositoryStory): Promise<RepositoryBackup> => story.backUp(undefined, { expectDeletions });
const lostStreams = ({ losses }: RepositoryBackup): string[] => losses.map(({ stream }) => stream);

async function createTenant(story: RepositoryStory, name: string, messages = 3): Promise<void> {
  await createStream(story.server.nc, { name, subjects: [`${name}.>`] });
  await story.publish(name, messages);
}

async function startWithTenants(...names: readonly string[]): Promise<RepositoryStory> {
  const story = await RepositoryStory.start("2.15", { encrypted: false });
  for (const name of names) await createTenant(story, name);
  await backUp(story);
  return story;
}

async function restart({ server: { server, session } }: RepositoryStory, { wipe = false } = {}): Promise<void> {
  const { connection } = session.api;
  const oldId = connection.info?.server_id;
  await server.terminate("SIGTERM");
  if (wipe) await rm(server.storeDirectory, { recursive: true });
  await server.launch();
  await eventually(() => assert.notEqual(connection.info?.server_id ?? oldId, oldId));
  await connection.flush();
}

/** Returns a function that records the audit event, as a listener does a little later. */
async function deleteAudited(story: RepositoryStory, stream: string): Promise<() => Promise<void>> {
  await story.server.session.api.deleteStream(stream);
  const at = await story.moment();
  return () =>
    recordAuditEvents(story.repository, [{ kind: "delete", account: "$G", stream, at, receivedAt: at, client: {} }]);
}

/** The streams that still have a backup with the three original messages after retention. */
async function keptStreams({ repository }: RepositoryStory): Promise<string[]> {
  await forgetBackups(repository, { last: 1, perStream: [{ match: "T*", last: 1 }] });
  const snapshots = await Array.fromAsync(readableSnapshots(repository, await repository.snapshots()));
  const entries = snapshots.flatMap(({ streams }) => streams).filter(({ messages }) => messages === 3);
  return [...new Set(entries.map(({ stream }) => stream))].sort();
}

describe("expected deletions", () => {
  it("RT-50: a deleted or recreated tenant is no loss, and its backups expire", async () => {
    await using story = await startWithTenants("ORDERS", "T1", "T2");
    const { repository, server } = story;
    const [first] = await repository.snapshots();
    for (const name of ["ORDERS", "T1", "T2"]) await server.session.api.deleteStream(name);
    await createTenant(story, "T2", 1);

    const plan = await planBackup(repository, server.session, { expectDeletions });
    const backup = await backUp(story);
    for (const { unexpected } of [plan, backup.snapshot])
      assert.deepEqual(
        unexpected.map(({ stream }) => stream),
        ["ORDERS"],
      );
    assert.deepEqual(lostStreams(backup), ["ORDERS"]);
    const latest = await selectStreams(repository, { snapshot: "latest", streams: [] });
    assert.ok(latest.every(({ entry }) => entry.stream !== "T1"));
    await assert.rejects(selectStreams(repository, { snapshot: "latest", streams: ["T1"] }), /deleted as expected/);
    const newStreams = ["T1", "T3"].map((stream) => ({ account: "$G", stream, since: new Date(0).toISOString() }));
    const marked = await markDeletedStreams(repository, newStreams, { entries: [], patterns: expectDeletions });
    assert.deepEqual(
      marked.map(({ isDeleted }) => isDeleted),
      [true, undefined],
    );
    assert.equal((await story.restored({ snapshot: first?.id ?? "", streams: ["T1"] })).messages.length, 3);
    assert.deepEqual(await keptStreams(story), ["ORDERS"]);
  });

  it("RT-05: each lifetime of a reused name keeps its last backup for its period", async () => {
    await using story = await startWithTenants("ORDERS", "T1");
    const { repository, server } = story;
    for (const [messages, isSeenMissing] of [
      [5, false],
      [7, true],
      [9, false],
    ] as const) {
      await story.publish("T1", 1);
      await backUp(story);
      await server.session.api.deleteStream("T1");
      if (isSeenMissing) await backUp(story);
      await createTenant(story, "T1", messages);
      await backUp(story);
    }
    await forgetBackups(repository, { last: 1, perStream: [{ match: "T1", yearly: 2 }] });
    const snapshots = await Array.fromAsync(readableSnapshots(repository, await repository.snapshots()));
    const entries = snapshots.flatMap(({ streams }) => streams).filter(({ stream }) => stream === "T1");
    assert.deepEqual(
      entries.map(({ messages }) => messages),
      [4, 6, 8, 9],
    );
  });

  it("RT-51: a lost disk is a loss of every tenant, whatever the application does afterwards", async () => {
    await using story = await startWithTenants("T1", "T2");
    await restart(story, { wipe: true });
    await createTenant(story, "T2", 1);
    const backup = await backUp(story);
    assert.deepEqual(lostStreams(backup), ["T1", "T2"]);
    for (const { text } of backup.snapshot.unexpected) assert.match(text, /no audit event .* server has restarted/);

    await createTenant(story, "T1", 1);
    for (const name of ["T1", "T2"]) await (await deleteAudited(story, name))();
    assert.deepEqual(lostStreams(await backUp(story)), ["T1", "T2"]);
    assert.deepEqual(await keptStreams(story), ["T1", "T2"]);
  });

  it("RT-52: after a restart only the audit event counts, even if it is stored late", async () => {
    await using story = await startWithTenants("T1", "T2", "T3");
    await (await deleteAudited(story, "T1"))();
    const recordLate = await deleteAudited(story, "T2");
    await story.server.session.api.deleteStream("T3");
    await restart(story);
    assert.deepEqual(lostStreams(await backUp(story)), ["T2", "T3"]);
    await recordLate();
    assert.deepEqual(lostStreams(await backUp(story)), ["T3"]);
  });

  it("a late event of a deletion that a restore has undone does not excuse a lost disk", async () => {
    await using story = await startWithTenants("T1");
    const { repository, server } = story;
    const recordLate = await deleteAudited(story, "T1");
    await createTenant(story, "T1");
    const after = restoredState(await server.session.api.streamInfo("T1"));
    await recordRestore(repository, { account: "$G", stream: "T1", action: "create", backups: [], returned: 3, after });
    await restart(story, { wipe: true });
    await createTenant(story, "ORDERS", 1);
    assert.deepEqual(lostStreams(await backUp(story)), ["T1"]);
    await recordLate();
    assert.deepEqual(lostStreams(await backUp(story)), ["T1"]);
    assert.deepEqual(await keptStreams(story), ["T1"]);
  });
});
