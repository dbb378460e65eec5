import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";
import { RepositoryReader } from "../../scripts/read-repository.ts";
import { MemoryStore } from "../../test/support/memory-store.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { shardsOf } from "../../test/support/shard-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { isLong, widens } from "../../test/support/tested-versions.ts";
import { findInRepository } from "../cluster/apply/find-in-repository.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import { diffStreams } from "../maintenance/inspect/diff-streams.ts";
import { findEverywhere } from "../maintenance/inspect/find-everywhere.ts";
import { FactReader } from "../maintenance/overview/facts.ts";
import { Repository } from "../repository/repository.ts";
import { forgetBackups } from "../repository/retention/forget.ts";
import { pruneRepository } from "../repository/retention/prune.ts";
import { expiryNotePrefix, writeExpiryNote } from "../repository/snapshots/expiry-notes.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { takeSafetySnapshot } from "../restore/journal/safety/safety-snapshot.ts";
import { selectSite } from "../restore/site/select-site.ts";
import { StreamHistories } from "../web/server/stream-histories.ts";
import { resolveChoice } from "./choose-state.ts";
import { findStreams, type StreamSelection, selectStreams } from "./select-streams.ts";
import { StreamReader } from "./stream-reader.ts";

/** A backup, and a time after it at which each stream had one more message. */
interface Step {
  readonly id: string;
  readonly at: Date;
}

describe("reading snapshots with expired backups", () => {
  let story: RepositoryStory;
  let store: MemoryStore;
  let repository: Repository;

  before(async () => {
    story = await RepositoryStory.start("2.15", { encrypted: false });
  });
  after(() => story[Symbol.asyncDispose]());
  beforeEach(async () => {
    const { api } = story.server.session;
    for (const { config } of (await api.streams()).streams) await api.deleteStream(config.name);
    for (const name of ["LOGS", "LEDGER"]) await create(name);
    store = new MemoryStore();
    repository = await Repository.init(store, undefined);
  });

  const create = (name: string) => createStream(story.server.nc, { name, subjects: [`${name}.>`] });
  const now = async (): Promise<Date> => new Date(await story.moment());
  const lastId = async (): Promise<string> => (await repository.snapshots()).at(-1)?.id ?? assert.fail();

  /** Backup number n, from 0, has n messages of each stream. */
  async function backUp(count: number, streams = ["LOGS", "LEDGER"]): Promise<readonly Step[]> {
    return await Array.fromAsync({ length: count }, async () => {
      await story.backUp(repository);
      const id = await lastId();
      await now();
      for (const name of streams) await story.publish(name, 1);
      return { id, at: await now() };
    });
  }

  /** With `asCopy`, only the snapshots name the expired backups, as in a copy. */
  async function expire(
    stream: string,
    steps: readonly Pick<Step, "id">[],
    { asCopy = false, from = repository } = {},
  ) {
    await from.enablePerStreamRetention();
    const snapshots = steps.map(({ id }) => id);
    const positions = SequenceRanges.from(steps.length > 0 ? [[1, steps.length]] : []);
    await writeExpiryNote(from, { snapshots, streams: new Map([[`$G/${stream}`, positions]]) });
    if (!asCopy) return;
    for (const name of (await from.snapshots()).filter(({ id }) => snapshots.includes(id))) {
      const snapshot = await from.readSnapshot(name);
      await from.deleting.delete(name.name);
      await from.writeSnapshot(snapshot);
    }
    for (const { name } of await from.store.list(expiryNotePrefix)) await from.deleting.delete(name);
  }

  async function restore(stream: string, moment: Partial<StreamSelection>, from = repository) {
    const [state = assert.fail()] = await selectStreams(from, { snapshot: "latest", streams: [stream], ...moment });
    const messages = (await (await StreamReader.open(from, state)).sequences()).count;
    const isWarned = (state.warnings ?? []).some((text) => text.includes("have expired"));
    return { messages, base: state.entry.messages, next: state.next?.messages, isWarned };
  }

  async function selectAll(moment: Partial<StreamSelection>) {
    const expired: string[] = [];
    const states = await findStreams(repository, {
      snapshot: "latest",
      streams: [],
      onExpired: (streams) => expired.push(...streams.map(({ stream }) => stream)),
      ...moment,
    });
    return { restored: states.map(({ entry }) => entry.stream).sort(), expired };
  }

  const isExpired = { code: "BACKUP_EXPIRED" };

  it("RT-40: an id gives the streams that remain, and names the expired ones with their nearest backups", async () => {
    const steps = await backUp(5);
    await expire("LOGS", steps.slice(1, 4));
    const snapshot = steps[2]?.id ?? "";
    const hint = RegExp(`${steps[0]?.id} '\\$G/LOGS'\n.*${steps[4]?.id} '\\$G/LOGS'$`);
    await assert.rejects(restore("LOGS", { snapshot }), { ...isExpired, hint });
    assert.equal((await restore("LEDGER", { snapshot })).messages, 2);
    for (const streams of [[], ["L*"]]) {
      assert.deepEqual(await selectAll({ snapshot, streams }), { restored: ["LEDGER"], expired: ["LOGS"] });
      const site = await selectSite(repository, { snapshot, streams });
      assert.deepEqual([site.states.length, site.expired?.map(keyOf)], [1, ["$G/LOGS"]]);
      await assert.rejects(findStreams(repository, { snapshot, streams }), isExpired, "nobody would be told");
    }
    for (const streams of [["LO*"], ["LEDGER", "LOGS"]])
      await assert.rejects(selectAll({ snapshot, streams }), isExpired);

    const skipped: string[] = [];
    const diff = (names: string[]) =>
      Array.fromAsync(
        diffStreams(repository, [snapshot, "latest"], names, undefined, (streams) =>
          skipped.push(...streams.map(keyOf)),
        ),
        ({ stream }) => stream,
      );
    assert.deepEqual([await diff([]), skipped], [["$G/LEDGER"], ["$G/LOGS"]]);
    await assert.rejects(diff(["LOGS"]), isExpired);
    await expire("LOGS", steps);
    await assert.rejects(Array.fromAsync(findEverywhere(repository, { streams: ["LOGS"] })), isExpired);
  });

  it("RT-41: another account's stream of the same name does not stand in for an expired one", async () => {
    const steps = await backUp(1);
    const [name = assert.fail()] = await repository.snapshots();
    const snapshot = await repository.readSnapshot(name);
    await repository.deleting.delete(name.name);
    const namesakes = snapshot.streams.map((entry) => ({ ...entry, account: "OTHER" }));
    await repository.writeSnapshot({ ...snapshot, streams: [...snapshot.streams, ...namesakes] });
    await expire("LOGS", steps);
    const select = (account?: string) => selectStreams(repository, { snapshot: name.id, streams: ["LOGS"], account });
    await assert.rejects(select("$G"), isExpired);
    await assert.rejects(select(), { code: "USAGE" });
    assert.equal((await select("OTHER"))[0]?.entry.account, "OTHER");
  });

  it("RT-42: a time uses the nearest backups that remain and warns, or fails if none is older", async () => {
    const steps = await backUp(14);
    const widerSets = [[13], [0, 13], [0, 7, 13], [1, 2, 3, 4, 5, 6, 7, 8, 9, 11, 13]];
    const keptSets = [[2, 3, 10, 13], ...(isLong ? widerSets : [])];
    for (const [kept, asCopy] of keptSets.flatMap((set) => [[set, false] as const, [set, true] as const])) {
      const from = await Repository.open(new MemoryStore(store), {});
      const expired = steps.filter((_, index) => !kept.includes(index));
      await expire("LOGS", expired, { asCopy, from });
      assert.deepEqual(await restore("LOGS", {}, from), { messages: 13, base: 13, next: undefined, isWarned: false });
      for (const [index, { at }] of steps.slice(0, -1).entries()) {
        if (!isLong && ![1, 2, 3, 9].includes(index)) continue;
        const base = kept.findLast((step) => step <= index);
        const next = kept.find((step) => step > index);
        const label = JSON.stringify({ kept, asCopy, index });
        const messages = index + 1;
        assert.deepEqual(await restore("LEDGER", { at }, from), {
          messages,
          base: index,
          next: messages,
          isWarned: false,
        });
        if (base === undefined) await assert.rejects(restore("LOGS", { at }, from), isExpired, label);
        else {
          const isWarned = base !== index || next !== index + 1;
          assert.deepEqual(await restore("LOGS", { at }, from), { messages, base, next, isWarned }, label);
        }
      }
    }
  });

  it("RT-42: the same holds for each shard", widens, async () => {
    const times: Date[] = [];
    for (let run = 0; run < 7; run++) {
      for (const shard of shardsOf(2)) await story.backUp(repository, { shard });
      await now();
      await story.publish("LOGS", 1);
      times.push(await now());
    }
    await expire("LOGS", (await repository.snapshots()).slice(2, -2));
    assert.deepEqual(await restore("LOGS", { at: times[5] }), { messages: 6, base: 0, next: 6, isWarned: true });
    assert.equal((await restore("LEDGER", { at: times[5] })).isWarned, false);
  });

  it("RT-43: a later backup does not stand in for a stream's expired first backup", async () => {
    await backUp(1);
    const beforeCreation = await now();
    await create("NEW");
    await story.publish("NEW", 1);
    const at = await now();
    await expire("NEW", (await backUp(3, ["NEW"])).slice(0, 2));
    assert.deepEqual((await selectAll({ at })).expired, ["NEW"]);
    assert.deepEqual(await selectAll({ at: beforeCreation }), { restored: ["LEDGER", "LOGS"], expired: [] });
  });

  for (const asCopy of isLong ? [false, true] : [false]) {
    it(`RT-44: an older backup does not bring back a deleted stream${asCopy ? ", in a copy" : ""}`, async () => {
      const early = await backUp(3);
      await story.server.session.api.deleteStream("LOGS");
      const late = await backUp(7, ["LEDGER"]);
      await expire("LOGS", [...early.slice(1), ...late.slice(0, -1)], { asCopy });
      const at = late[2]?.at;
      assert.deepEqual(await selectAll({ at }), { restored: ["LEDGER"], expired: [] });
      assert.equal((await restore("LOGS", { at })).messages, 2, "the last snapshot repeats its last backup");
      if (asCopy) return;
      assert.deepEqual(await selectAll({ snapshot: late[2]?.id ?? "" }), { restored: ["LEDGER"], expired: [] });
      await expire("LOGS", late);
      for (const moment of [{}, { at }, { withGone: true }])
        assert.deepEqual(await selectAll(moment), { restored: ["LEDGER"], expired: [] });
    });
  }

  it("RT-45: latest finds the backup before safety snapshots across expired ones", async () => {
    const { session } = story.server;
    await backUp(3);
    for (let round = 0; round < 2; round++) {
      await takeSafetySnapshot(repository, session, [await session.api.streamInfo("LOGS")], { tool: "test" });
      await story.publish("LOGS", 1);
      for (let run = 0; run < 5; run++) await story.backUp(repository, { streams: ["LEDGER"] });
    }
    await expire("LOGS", (await repository.snapshots()).slice(3, -1));
    for (let pass = 0; pass < 2; pass++) {
      assert.deepEqual(await restore("LOGS", {}), { messages: 2, base: 2, next: undefined, isWarned: false });
      assert.equal((await restore("LOGS", { at: await now() })).base, 2);
      await forgetBackups(repository, { last: 1, streams: ["LOGS"] });
    }
  });

  it("RT-45: latest warns if the snapshot with a stream's last backup was deleted", widens, async () => {
    const steps = await backUp(3);
    await expire("LOGS", steps.slice(1, 2));
    await repository.deleting.delete(`snapshots/${steps[2]?.id}`);
    assert.deepEqual(await restore("LOGS", {}), { messages: 0, base: 0, next: undefined, isWarned: true });
    assert.match((await findInRepository(repository)).refused.join(), /LOGS.*has expired$/);
    await expire("LOGS", steps);
    assert.deepEqual((await resolveChoice(repository, { snapshot: "latest" })).expired.map(keyOf), ["$G/LOGS"]);
  });

  it("RT-46: a running process stops offering backups that have expired", async () => {
    const steps = await backUp(3);
    const histories = new StreamHistories(repository);
    const facts = new FactReader(repository);
    const offered = async () => {
      await histories.update(AbortSignal.timeout(60_000));
      return [histories.pointsOf("$G/LOGS").length, (await facts.read()).streams.length];
    };
    assert.deepEqual(await offered(), [3, 2]);
    await expire("LOGS", steps);
    assert.deepEqual(await offered(), [0, 1]);
  });

  it("RT-47: the reader without Relight reads what retention and prunes have left", async () => {
    repository = story.repository;
    const steps = await backUp(4);
    const reader = await RepositoryReader.open(story.store.address, { warn: assert.fail });
    const count = async (stream: string, snapshot?: string) =>
      (await Array.fromAsync(reader.messages(stream, { snapshot }))).length;
    await forgetBackups(repository, { last: 1, streams: ["LOGS"] });
    for (let step = 0; step < 3; step++) {
      for (const [index, { id }] of steps.entries()) assert.equal(await count("LEDGER", id), index);
      assert.equal(await count("LOGS"), 3);
      await assert.rejects(count("LOGS", steps[1]?.id), /has expired/);
      await pruneRepository(repository, { graceMs: 0 });
    }
    assert.notDeepEqual(await repository.store.list("packs/trimmed-"), []);
    assert.equal((await Array.fromAsync(reader.list())).length, 5);
  });
});
