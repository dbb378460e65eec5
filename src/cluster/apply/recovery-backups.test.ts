import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { after, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { stepOf } from "../../../test/support/check-plan.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import {
  backup,
  n3Gone,
  now,
  replicated,
  type Situation,
  sketchRequest,
  three,
  unanswered,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { isLong } from "../../../test/support/tested-versions.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import { planCluster } from "../plan/plan-cluster.ts";
import { noteBegun } from "../plan/record-step.ts";
import { viewOf } from "../plan/view.ts";
import { emptyLedger } from "../state/ledger.ts";
import { findBackups } from "./find-backups.ts";
import { planWithDoubts } from "./plan-recovery.ts";
import { RecoveryBackups } from "./recovery-backups.ts";
import { selectForCluster } from "./usable-backups.ts";

// The sketched cluster has the account APP. 2.9 names no account, so its backups fit as well.
const story = await RepositoryStory.start(isLong ? "2.9" : "2.10", { systemAccount: true });
const { server, repository } = story;
await createStream(server.nc, { name: "ONE", subjects: ["ONE.>"] });
await story.publish("ONE", 20);
await story.backUp();
await backupStream(server.session, { stream: "ONE", directory: server.path("one"), tool: "test" });
await server.session.api.deleteStream("ONE");
// Creation times within a second count as the same.
await sleep(1_100);
await createStream(server.nc, { name: "ONE", subjects: ["ONE.>"] });
await story.backUp();

/** The removal of the server of ONE, as it is planned once the backups were read. */
async function removal() {
  const gone = { servers: withSpare, ...n3Gone, streams: [unanswered("ONE")] };
  const available = new RecoveryBackups(await findBackups([], repository), new Set());
  const situation = async () => ({
    ...gone,
    backups: await available.backups(sketchRequest(gone).clusterState.later, {}),
  });
  const first = await situation();
  const request = sketchRequest(first);
  const progress: string[] = [];
  const { damaged } = await available.verifyBefore(stepOf(first, "peer-remove:n3"), planCluster(request), request, {
    onEvent: (event) => event.kind === "progress" && progress.push(event.text),
  });
  assert.deepEqual(progress, ["verifying the recovery's backups (1 of 1)"]);
  return { available, damaged, step: stepOf(await situation(), "peer-remove:n3") };
}

describe("the backups of a recovery", () => {
  after(() => story[Symbol.asyncDispose]());
  const emptied = { servers: three, streams: [replicated("ONE", ["+n1"], "n1", { lastSeq: 0 })] };

  it("CA-16: are read before a removal, and the next run finds them in the repository again", async () => {
    const { damaged, step } = await removal();
    const pending = noteBegun(emptyLedger, step, now).streams[0]?.owed ?? assert.fail("no restore is pending");
    const { available } = await removal();
    const { backups } = await available.open(server.session, {
      path: pending.backup,
      stream: "ONE",
      isRequested: false,
    });
    const [source = assert.fail()] = backups;
    assert.deepEqual([damaged, (await source.describe()).facts.messages], [[], 20]);
  });

  it("CA-16: are reported before a removal if the repository has lost their messages", async () => {
    const { inRepository = [] } = await findBackups([], repository);
    for (const { entry } of inRepository) {
      for (const { pack } of (await repository.readRecord(entry.record)).segments)
        await rm(server.path(`repository/packs/${pack}`));
    }
    assert.equal((await removal()).damaged.length, 1);
  });

  it("CP-116: show that a stream was created again and backed up since, until a person accepts that", async () => {
    const found = await findBackups([], repository);
    const { backups } = selectForCluster(found, sketchRequest(emptied).clusterState.later);
    const times = { "APP/ONE": "2999-01-01T00:00:00.000Z" };
    const steps = (changes: Partial<Situation>): readonly string[] =>
      planWithDoubts(sketchRequest({ ...emptied, backups, ...changes })).steps.map(({ id }) => id);
    assert.deepEqual(steps({}), ["ask:missing:APP/ONE"]);
    assert.deepEqual(steps({ words: { restore: ["APP/ONE"] } }), ["restore:APP/ONE"]);
    assert.deepEqual(steps({ ledger: (ledger) => ({ ...ledger, accepted: times }) }), []);
    const seenDeleted = steps({ ledger: (ledger) => ({ ...ledger, accepted: times, deletedOnRequest: times }) });
    assert.deepEqual(seenDeleted, ["ask:missing:APP/ONE"]);
  });

  it("count only in their own domain", async () => {
    const found = await findBackups([], repository);
    const { later } = sketchRequest(emptied).clusterState;
    const inHub = { ...later, servers: later.servers.map((one) => ({ ...one, domain: "hub" })) };
    const inRepository = found.inRepository?.map((one) => ({ ...one, entry: { ...one.entry, account: "@hub" } })) ?? [];
    assert.equal(selectForCluster(found, inHub).backups.length, 0);
    assert.equal(selectForCluster({ ...found, inRepository }, inHub).backups.length, 2);
  });

  it("show a loss even if they cannot be restored", async () => {
    const available = new RecoveryBackups(await findBackups([server.path("one")]), new Set());
    assert.equal(available.missedWithoutBackup(viewOf(sketchRequest(emptied)))[0]?.key, "APP/ONE");
  });

  it("keep a plan from calling a stream whole that has less, even if it may be another stream", () => {
    const backups = [backup("ONE", 500, { created: "2025-01-01T00:00:00Z" })];
    assert.equal(planWithDoubts(sketchRequest({ ...emptied, backups })).complete, false);
  });
});

it("a backup whose messages have all expired is refused, and is not called damaged", async () => {
  await using expiring = await RepositoryStory.start("2.10", { systemAccount: true });
  await createStream(expiring.server.nc, { name: "ONE", subjects: ["ONE.>"], max_age: 3_600e9 });
  await expiring.publish("ONE", 20);
  await expiring.backUp();
  const gone = { servers: withSpare, ...n3Gone, streams: [unanswered("ONE")] };
  const available = new RecoveryBackups(await findBackups([], expiring.repository), new Set());
  const first = { ...gone, backups: await available.backups(sketchRequest(gone).clusterState.later, {}) };
  const request = sketchRequest(first);
  const later = { ...request.clusterState.later, takenAt: "2999-01-01T00:00:00.000Z" };
  const aged = { ...request, clusterState: { ...request.clusterState, later } };
  const { damaged, refused } = await available.verifyBefore(
    stepOf(first, "peer-remove:n3"),
    planCluster(request),
    aged,
    {},
  );
  assert.deepEqual(damaged, []);
  assert.match(refused.map(({ text }) => text).join(), /max_age/);
});
