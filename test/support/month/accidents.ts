import assert from "node:assert/strict";
import { cp, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { RawBucket } from "../bucket-clients.ts";
import { keys } from "./applications.ts";
import { replaceServer } from "./ordinary-events.ts";
import type { World } from "./world.ts";

/** Waits for the accident's alarm, and returns the commands in it. */
export type AwaitAlarm = () => Promise<readonly string[]>;

export interface Accident {
  readonly name: string;
  /** The short round leaves it out. */
  readonly isSlow?: true;
  readonly servers?: 1 | 3;
  /** Has the accident, does what the alarm says, and asks the server whether all is back. */
  play(world: World, alarm: AwaitAlarm): Promise<unknown>;
}

const followFirst = async (world: World, alarm: AwaitAlarm): Promise<string> => {
  const [command = assert.fail("the alarm has no command")] = await alarm();
  return await world.expect(0, command.includes("--yes") ? command : `${command} --yes`);
};

const ofStream = (name: string, stream: string, harm: (world: World) => Promise<unknown>): Accident => ({
  name,
  async play(world, alarm) {
    const messages = await world.client.messagesOf(stream);
    await harm(world);
    await followFirst(world, alarm);
    assert.ok((await world.client.messagesOf(stream)) >= messages, `${stream} lacks messages`);
  },
});

const ofKeys = (name: string, bucket: string, harm: (world: World) => Promise<unknown>): Accident => ({
  name,
  async play(world, alarm) {
    const raw = new RawBucket(world.client.nc, `KV_${bucket}`);
    const before = Object.keys(await raw.values());
    await harm(world);
    const output = await followFirst(world, alarm);
    // An undo skips keys that may have been deleted on purpose, and prints the command that restores them too.
    const restoreSkipped = /^ *(relight undo \S+ --key .*)$/m.exec(output)?.[1];
    if (restoreSkipped) await world.expect(0, `${restoreSkipped} --yes`);
    const after = await raw.values();
    assert.deepEqual(
      before.filter((key) => !(key in after)),
      [],
    );
  },
});

/** Spoils the pack that the next backup stores a large message in. Returns a function that puts it back. */
async function damagePack(world: World): Promise<() => Promise<void>> {
  const { client, repository } = world;
  const noise = Array.from({ length: 8_000 }, () => crypto.randomUUID()).join("");
  const known = new Set(await readdir(join(repository, "packs")));
  await client.nc.request("ORDERS.large", noise, { timeout: 20_000 });
  await world.backedUp();
  const paths = (await readdir(join(repository, "packs"))).filter((name) => /^\w+$/.test(name) && !known.has(name));
  const packs = await Array.fromAsync(
    paths,
    async (name) => [join(repository, "packs", name), await readFile(join(repository, "packs", name))] as const,
  );
  const [path, bytes] = packs.sort((a, b) => b[1].length - a[1].length)[0] ?? assert.fail("no new pack");
  const replace = (content: Uint8Array): Promise<void> =>
    writeFile(join(world.directory, "pack"), content).then(() => rename(join(world.directory, "pack"), path));
  await replace(Buffer.from(bytes).fill("damage", bytes.length >> 1, (bytes.length >> 1) + 6));
  return () => replace(bytes);
}

export const accidents: readonly Accident[] = [
  {
    name: "a purge",
    async play(world, alarm) {
      // The undo sets this consumer back.
      await world.client.publish("LOG.entry", 30);
      await world.backedUp();
      if (world.cluster) await world.expect(0, "relight cluster status");
      const purge = async (): Promise<void> => {
        await world.client.api("STREAM.PURGE.LOG");
        await world.client.publish("LOG.entry", 5);
        await world.client.take("LOG", "billing");
        if (world.cluster) await world.paste("relight cluster status");
      };
      await ofStream("", "LOG", purge).play(world, alarm);
      if (world.cluster) assert.doesNotMatch(await world.expect(0, "relight cluster plan"), /opt_start_seq/);
    },
  },
  {
    name: "a work queue is purged",
    async play(world, alarm) {
      await world.client.publish("TASKS.job", 100);
      await world.backedUp();
      await ofStream("", "TASKS", ({ client }) => client.api("STREAM.PURGE.TASKS")).play(world, alarm);
    },
  },
  ofStream("a deletion", "ORDERS", ({ client }) => client.api("STREAM.DELETE.ORDERS")),
  {
    ...ofStream("a stream is created again", "ORDERS", async (world) => {
      // A backup between the two steps would find two accidents.
      world.agent.signal("SIGSTOP");
      await world.client.api("STREAM.DELETE.ORDERS");
      await world.startApplications();
      await world.client.publish("ORDERS.entry", 3);
      world.agent.signal("SIGCONT");
    }),
    isSlow: true,
  },
  {
    ...ofKeys("a script deletes most keys at once", "kine", ({ client }) => client.delete("kine", keys("pod", 200))),
    isSlow: true,
  },
  ofKeys("a script deletes the keys over several backups", "users", async (world) => {
    for (const [from, to] of [
      [0, 45],
      [45, 85],
      [85, 120],
      [120, 200],
      [200, 295],
      [295, 300],
    ]) {
      await world.client.delete("users", keys("user", 300).slice(from, to));
      await world.backedUp();
    }
  }),
  {
    ...ofKeys("a script deletes the keys soon after a burst", "users", async (world) => {
      await world.client.put("users", keys("visitor", 500));
      await world.backedUp();
      await world.client.delete("users", keys("visitor", 500));
      await world.backedUp();
      await world.client.delete("users", keys("user", 300));
    }),
    isSlow: true,
  },
  {
    name: "a deletion that was meant",
    async play(world, alarm) {
      await world.client.ensure({ config: { name: "OLD" }, consumers: [] });
      await world.client.publish("OLD", 5);
      await world.backedUp();
      await world.client.api("STREAM.DELETE.OLD");
      await world.expect(0, (await alarm()).at(-1) ?? "");
    },
  },
  {
    name: "a server returns with an empty disk",
    isSlow: true,
    async play(world, alarm) {
      const wipe = (): Promise<void> => rm(world.server.storeDirectory, { recursive: true });
      await ofStream("", "AUDIT", () => world.restart(world.server, wipe)).play(world, alarm);
    },
  },
  {
    name: "a server returns with an old disk",
    isSlow: true,
    servers: 1,
    async play(world, alarm) {
      const disk = world.server.storeDirectory;
      const old = join(world.directory, "old-disk");
      await world.restart(world.server, () => cp(disk, old, { recursive: true }));
      await world.startApplications();
      await world.passDay();
      const goBack = (): Promise<void> => rm(disk, { recursive: true }).then(() => cp(old, disk, { recursive: true }));
      await ofStream("", "LOG", () => world.restart(world.server, goBack)).play(world, alarm);
    },
  },
  { name: "a server dies", isSlow: true, servers: 3, play: (world, alarm) => replaceServer(world, alarm) },
  {
    name: "a pack is damaged",
    async play(world, alarm) {
      await damagePack(world);
      await world.expect(13, "relight verify --read-data");
      await alarm();
      await world.backedUp();
      assert.doesNotMatch(await world.expect(1, "relight status"), /may not be restorable/);
      const accept = /^ *(relight verify --accept-damage.*)$/m.exec(await world.expect(13, "relight verify"))?.[1];
      await world.expect(0, accept ?? assert.fail("verify names no command"));
      await world.expect(0, "relight verify --read-data");
    },
  },
  {
    name: "a drill fails",
    isSlow: true,
    async play(world, alarm) {
      const putBack = await damagePack(world);
      await world.expect(15, "relight drill restore latest ORDERS");
      const [drill = ""] = await alarm();
      await putBack();
      await world.expect(0, drill);
    },
  },
  {
    name: "the agent has lost its credentials",
    isSlow: true,
    async play(world, alarm) {
      await world.configure("wrong");
      world.agent.signal("SIGHUP");
      await alarm();
      await world.configure("secret");
      world.agent.signal("SIGHUP");
    },
  },
];
