import { RawBucket } from "../bucket-clients.ts";
import { keys } from "./applications.ts";
import type { World } from "./world.ts";

export interface OrdinaryEvent {
  readonly name: string;
  /** The short round leaves it out. */
  readonly isSlow?: true;
  readonly needsCluster?: true;
  play(world: World): Promise<unknown>;
}

/** What `nats kv compact` does to markers that are old enough. */
async function compact({ client }: World, name: string): Promise<void> {
  const bucket = new RawBucket(client.nc, `KV_${name}`);
  const present = await bucket.values();
  for (const filter of Object.keys(await bucket.subjects())) {
    if (!(filter.slice(bucket.prefix.length) in present)) await client.api(`STREAM.PURGE.${bucket.stream}`, { filter });
  }
}

/** Replaces the newest node but n1, as the guide says. */
export async function replaceServer(world: World, whileDown: () => Promise<unknown> = async () => {}): Promise<void> {
  const { cluster } = world;
  const { name } = cluster?.servers.at(-1) ?? world.server;
  await cluster?.add();
  await world.ready();
  await cluster?.discard(name);
  await whileDown();
  await world.expect(0, `relight cluster apply --gone ${name} --yes`);
}

export const ordinaryEvents: readonly OrdinaryEvent[] = [
  { name: "the applications restart", play: (world) => world.startApplications() },
  {
    name: "each server restarts in turn, and the applications come late",
    async play(world) {
      for (const server of world.cluster?.servers ?? [world.server]) await world.restart(server);
      await world.backedUp();
      await world.startApplications();
    },
  },
  {
    name: "a server restarts, and the applications create their streams at once",
    play: (world) => world.restart(world.server).then(() => world.startApplications()),
  },
  { name: "nats kv compact", play: (world) => compact(world, "kine").then(() => compact(world, "locks")) },
  {
    name: "a burst comes and goes",
    async play(world) {
      await world.client.put("users", keys("guest", 600));
      await world.backedUp();
      await world.client.delete("users", keys("guest", 600));
    },
  },
  {
    name: "a stream is added, and an excluded one is deleted",
    async play(world) {
      for (const name of ["ADDED", "TMP_1"]) await world.client.ensure({ config: { name }, consumers: [] });
      await world.client.publish("TMP_1", 5);
      await world.backedUp();
      await world.client.api("STREAM.DELETE.TMP_1");
    },
  },
  { name: "a drill", play: (world) => world.expect(0, "relight drill restore") },
  { name: "a site move", isSlow: true, play: (world) => world.expect(0, "relight site move prod --yes") },
  {
    name: "leaders change",
    needsCluster: true,
    async play({ client }) {
      for (const name of ["LOG", "KV_kine", "KV_storage-users"]) await client.api(`STREAM.LEADER.STEPDOWN.${name}`);
    },
  },
  { name: "a server is replaced", isSlow: true, needsCluster: true, play: (world) => replaceServer(world) },
];
