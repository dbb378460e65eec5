import assert from "node:assert/strict";
import { readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { checkedJson } from "../../test/support/checked-json.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { findIntactBackups } from "../maintenance/verify/intact-backups.ts";
import { readDamageLog } from "../repository/reports/damage-log.ts";
import { latestEntries } from "../repository/snapshots/latest-entries.ts";
import type { Snapshot, StreamEntry } from "../repository/snapshots/snapshot.ts";
import { readOnlyStore } from "../repository/store/guarded-store.ts";

const entryOf = ({ streams }: Snapshot, name: string): StreamEntry =>
  streams.find(({ stream }) => stream === name) ?? assert.fail(name);

/** A repository with the streams A and B, and the commands of its operator. */
async function start() {
  const story = await RepositoryStory.start("2.15", { encrypted: false });
  const { directory, server, session } = story.server;
  const repository = ["-r", story.store.address];
  const locations = [...repository, "-s", server.url];
  const flip = async (object: string, at: number): Promise<void> => {
    const path = join(story.store.address, object);
    const bytes = await readFile(path);
    await writeFile(path, bytes.with(at, (bytes[at] as number) ^ 1));
  };
  const run = async (...args: string[]) => {
    const { code, stdout, stderr } = await runRelight(directory, args);
    return { code, output: stdout + stderr };
  };
  for (const name of ["A", "B"]) await story.server.fill(name, 1);
  return {
    [Symbol.asyncDispose]: () => story[Symbol.asyncDispose](),
    story,
    repository,
    locations,
    flip,
    run,
    api: session.api,
    count: async (name: string) => (await session.api.findStream(name))?.state.messages,
    backUp: async (...grown: string[]): Promise<Snapshot> => {
      for (const name of grown) await story.publish(name, 10);
      return (await story.backUp(await story.open())).snapshot;
    },
    losePack: (pack: string) => rm(join(story.store.address, "packs", pack)),
    corruptMessages: async (entry: StreamEntry): Promise<string> => {
      const { pack, offset } = (await story.repository.readRecord(entry.record)).segments.at(-1) ?? assert.fail();
      await flip(`packs/${pack}`, offset);
      return pack;
    },
    /** Runs the indented restores and undos of an output. */
    paste: async (output: string): Promise<void> => {
      const commands = Array.from(
        output.matchAll(/^ +relight ((?:restore|undo|backup) .*)$/gm),
        ([, words = ""]) => words,
      );
      assert.notEqual(commands.length, 0, output);
      for (const command of commands) {
        const pasted = await run(
          ...command.replaceAll("'", "").split(" "),
          ...(command.startsWith("backup") ? [] : ["--yes"]),
        );
        assert.equal(pasted.code, 0, `${output}\n${command}\n${pasted.output}`);
        if (command.startsWith("restore"))
          assert.doesNotMatch(pasted.output, /relight undo/, "needs the damaged backup");
      }
    },
  };
}

describe("a damaged backup", { concurrency: 2 }, () => {
  it("RP-110: restore names the newest intact backup of each stream, behind several damaged ones", async () => {
    await using site = await start();
    const first = await site.backUp();
    const second = await site.backUp("A", "B");
    const third = await site.backUp("A", "B");
    await site.corruptMessages(entryOf(second, "A"));
    await site.losePack(entryOf(third, "B").record.pack);
    for (const name of ["A", "B"]) await site.api.deleteStream(name);

    const { code, output } = await site.run("restore", "latest", ...site.locations);
    assert.equal(code, 13, output);
    assert.match(output, new RegExp(`Newest intact backup of \\S*A: snapshot ${first.id}`));
    assert.match(output, new RegExp(`Newest intact backup of \\S*B: snapshot ${second.id}`));
    assert.deepEqual(await site.api.streamNames(), []);
    await site.paste(output);
    assert.deepEqual([await site.count("A"), await site.count("B")], [64, 74]);
  });

  it("suggests no backup of an excluded stream", async () => {
    await using site = await start();
    await site.backUp();
    const second = await site.backUp("A", "B");
    await rm(join(site.story.store.address, "snapshots", second.id));
    await writeFile(join(site.story.store.address, "snapshots", second.id), "damaged");
    for (const name of ["A", "B"]) await site.api.deleteStream(name);

    const { code, output } = await site.run("restore", "latest", "--exclude", "B", ...site.locations);
    assert.equal(code, 13, output);
    await site.paste(output);
    assert.deepEqual(await site.api.streamNames(), ["A"]);
  });

  it("restores the other streams if one stream's record or messages are damaged", async () => {
    for (const damaged of ["record", "messages"]) {
      await using site = await start();
      const first = await site.backUp();
      const entry = entryOf(await site.backUp("A"), "A");
      await (damaged === "record" ? site.losePack(entry.record.pack) : site.corruptMessages(entry));
      for (const name of ["A", "B"]) await site.api.deleteStream(name);

      const relight = checkedJson(site.story.server.directory, () => "stream-restore");
      const mode = damaged === "record" ? ["--if-exists", "merge", "--yes"] : [];
      const { intact_backups: steps } = await relight(3, "restore", "latest", ...mode, ...site.locations);
      const [{ command, ...step } = assert.fail(), ...others] = steps as { command: string }[];
      const expected = { streams: [`${entry.account}/A`], snapshot: first.id, verified: true, release: [] };
      assert.deepEqual([step, others, await site.api.streamNames()], [expected, [], ["B"]]);
      await site.paste(`  ${command}`);
      assert.equal(await site.count("A"), 64);
    }
  });

  it("verify and restore lead past an unreadable snapshot", async () => {
    await using site = await start();
    const first = await site.backUp();
    await site.flip(`snapshots/${(await site.backUp("A")).id}`, 60);
    for (const name of ["A", "B"]) await site.api.deleteStream(name);
    assert.match((await site.run("restore", "latest", ...site.locations)).output, new RegExp(`restore ${first.id}`));
    await site.paste((await site.run("verify", ...site.locations)).output);
    assert.deepEqual([await site.count("A"), await site.count("B")], [64, 64]);
  });

  it("an undo leads to the backup before a damaged one, and then to the end of the alarm", async () => {
    await using site = await start();
    const first = await site.backUp();
    const beforePurge = entryOf(await site.backUp("A"), "A");
    await site.story.server.nc.request("$JS.API.STREAM.PURGE.A");
    await site.backUp("A");
    await site.losePack(beforePurge.record.pack);

    const merge = await site.run("restore", "latest", "--lost", "--if-exists", "merge", "--yes", ...site.locations);
    assert.match(merge.output, new RegExp(`restore ${first.id}`));
    const { code, output } = await site.run("undo", "A", "--yes", ...site.locations);
    assert.equal(code, 13, output);
    await site.paste(output);
    assert.equal(await site.count("A"), 74);
    await site.backUp();
    const [, release = assert.fail(output)] = /accept the loss with: relight (.*)/.exec(output) ?? [];
    assert.equal((await site.run(...release.replaceAll("'", "").split(" "))).code, 0);
    assert.doesNotMatch((await site.run("status", ...site.repository)).output, /relight (?:undo|release)/);
  });

  for (const ending of ["undo", "release"]) {
    it(`RP-110: offers the backup before the substitute's own loss only if that was undone (${ending})`, async () => {
      await using site = await start();
      const beforePurge = await site.backUp();
      const purgedCount = (await site.count("A")) ?? 0;
      await site.story.server.nc.request("$JS.API.STREAM.PURGE.A");
      await site.backUp("A");
      const flags = ending === "undo" ? ["--yes", ...site.locations] : site.repository;
      const ended = await site.run(ending, "A", ...flags);
      assert.equal(ended.code, 0, ended.output);
      const afterEnding = (await latestEntries(site.story.repository)).get("$G/A") ?? assert.fail();
      await site.losePack(entryOf(await site.backUp("A"), "A").record.pack);
      // The undo has ended with a backup, which would be a complete substitute.
      if (ending === "undo") await site.losePack(afterEnding.record.pack);
      await site.api.deleteStream("A");

      const { code, output } = await site.run("undo", "A", "--yes", ...site.locations);
      assert.equal(code, 13, output);
      const [, ...afterSubstitute] = Array.from(output.matchAll(/relight restore (\S+)/g), ([, id]) => id);
      assert.deepEqual(afterSubstitute, ending === "undo" ? [beforePurge.id] : []);
      await site.paste(output);
      assert.equal(await site.count("A"), ending === "undo" ? purgedCount + 10 : 10);
    });
  }

  it("undo lists the other streams, and names those that it cannot check", async () => {
    await using site = await start();
    await site.backUp();
    await site.losePack(entryOf(await site.backUp("A"), "A").record.pack);
    await site.story.server.nc.request("$JS.API.STREAM.PURGE.B");
    const { code, output } = await site.run("undo", ...site.locations);
    assert.equal(code, 3, output);
    assert.match(output, /^ +relight undo B /m);
    assert.match(output, /failed to check \S+\/A: /);
    await site.api.deleteStream("A");
    assert.match((await site.run("undo", ...site.locations)).output, /^A was deleted[\s\S]*^B lost messages/m);
  });

  it("an undo of keys keeps its keys", async () => {
    await using site = await start();
    const { nc } = site.story.server;
    const config = { name: "KV_conf", subjects: ["$KV.conf.>"], max_msgs_per_subject: 1, allow_rollup_hdrs: true };
    await nc.request("$JS.API.STREAM.CREATE.KV_conf", JSON.stringify({ ...config, allow_direct: true }));
    await nc.request("$KV.conf.host", "first");
    await site.backUp();
    await nc.request("$KV.conf.host", "second");
    const entry = entryOf(await site.backUp(), "KV_conf");
    await site.losePack(entry.record.pack);
    await nc.request("$KV.conf.host", "wrong");
    await nc.request("$KV.conf.port", "new");

    const at = await site.story.moment();
    const { output } = await site.run("undo", "KV_conf", "--key", "host", "--at", at, ...site.locations);
    await site.paste(output);
    const read = async (key: string) => (await nc.request(`$JS.API.DIRECT.GET.KV_conf.$KV.conf.${key}`)).string();
    assert.deepEqual([await read("host"), await read("port")], ["first", "new"]);
  });

  it("the undo of a consumer leads to its position in the intact backup", async () => {
    await using site = await start();
    const { nc } = site.story.server;
    const config = { durable_name: "worker", ack_policy: "explicit" };
    await nc.request("$JS.API.CONSUMER.CREATE.A.worker", JSON.stringify({ stream_name: "A", config }));
    await site.backUp();
    await site.losePack(entryOf(await site.backUp("A"), "A").record.pack);
    await nc.request("$JS.API.CONSUMER.DELETE.A.worker");
    await site.paste((await site.run("undo", "A", "--consumer", "worker", ...site.locations)).output);
    assert.equal((await nc.request("$JS.API.CONSUMER.INFO.A.worker")).json<{ name?: string }>().name, "worker");
  });

  for (const mode of ["merge", "replace"]) {
    it(`an earlier backup can ${mode} a live stream whose last record is missing`, async () => {
      await using site = await start();
      const config = { durable_name: "worker", ack_policy: "explicit" };
      const { nc } = site.story.server;
      await nc.request("$JS.API.CONSUMER.CREATE.A.worker", JSON.stringify({ stream_name: "A", config }));
      await site.backUp();
      await site.losePack(entryOf(await site.backUp("A"), "A").record.pack);
      await nc.request("$JS.API.STREAM.PURGE.A");
      await site.story.publish("A", 3);
      const flags = ["--if-exists", mode, ...site.locations];
      await site.paste((await site.run("restore", "latest", "A", ...flags)).output);
      assert.equal(await site.count("A"), mode === "merge" ? 67 : 64);
    });
  }

  it("calls no backup intact whose messages were not read", async () => {
    await using site = await start();
    const entry = entryOf(await site.backUp(), "A");
    const verdict = async (maxBytes?: number) =>
      (await findIntactBackups(await site.story.open(), [entry], { maxBytes })).get(entry)?.isVerified;
    assert.deepEqual([await verdict(), await verdict(0)], [true, false]);
    await site.corruptMessages(entry);
    assert.deepEqual([await verdict(), await verdict(0)], [undefined, undefined]);
  });

  it("RP-112: a backup reports a loss although the last backup is damaged", async () => {
    for (const damaged of ["record", "messages"]) {
      await using site = await start();
      const first = entryOf(await site.backUp(), "A");
      const last = entryOf(await site.backUp("A"), "A");
      if (damaged === "record") await site.losePack(last.record.pack);
      else await site.losePack(first.packs.find((pack) => pack !== first.record.pack) ?? assert.fail());
      await site.story.server.nc.request("$JS.API.STREAM.PURGE.A");
      const { unexpected } = await site.backUp();
      assert.deepEqual(
        unexpected.map(({ stream, code }) => [stream, code]),
        [["A", "messages-lost"]],
      );
    }
  });

  it("RP-111: the next backup replaces a pack that any command has failed to read", async () => {
    await using site = await start();
    const { directory } = site.story.server;
    await site.run("init", "-r", join(directory, "copy"), "--no-encryption");
    const commands = [
      ["restore", "latest", "A", "--as", "COPY", ...site.locations],
      ["drill", "restore", ...site.repository],
      ["copy", "--to", join(directory, "copy"), ...site.repository],
      ["export", "latest", "A", ...site.repository],
    ];
    let snapshot = await site.backUp();
    for (const command of commands) {
      const pack = await site.corruptMessages(entryOf(snapshot, "A"));
      const { code, output } = await site.run(...command);
      assert.ok([3, 13, 15].includes(code ?? 0), output);
      if (command === commands[0]) {
        const status = await site.run("status", ...site.repository);
        assert.equal(status.code, 1);
        assert.match(status.output, /^The repository is damaged\./);
      }
      snapshot = await site.backUp();
      assert.ok(!entryOf(snapshot, "A").packs.includes(pack), command[0]);
    }
    assert.equal((await site.story.restored({ streams: ["A"] })).messages.length, 64);
  });

  it("records nothing in a dry run, and fails in the same way if it cannot record", async () => {
    await using site = await start();
    const pack = await site.corruptMessages(entryOf(await site.backUp(), "A"));
    const reports = join(site.story.store.address, "reports");

    const exportAll = () => site.run("export", "latest", "A", ...site.repository);
    const readOnly = (await site.story.open()).wrapped(readOnlyStore);
    await assert.rejects(site.story.restored({ streams: ["A"] }, readOnly), /packs\/\w+ is damaged at byte/);
    assert.deepEqual((await readDamageLog(site.story.repository)).packs, []);

    assert.deepEqual(await exportAll(), await exportAll());
    assert.deepEqual((await readDamageLog(site.story.repository)).packs, [pack]);
    assert.equal((await readdir(reports)).filter((name) => name.endsWith("damaged-packs")).length, 1);
    assert.equal((await site.run("verify", ...site.repository)).code, 13, "reads the recorded pack");

    await site.losePack(entryOf(await site.backUp("B"), "B").record.pack);
    assert.equal((await site.run("restore", "latest", "B", "--as", "COPY", "--dry-run", ...site.locations)).code, 13);
    assert.deepEqual((await readDamageLog(site.story.repository)).packs, [pack]);
  });
});
