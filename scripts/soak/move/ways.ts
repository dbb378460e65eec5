// The ways of docs/moving.md, with its commands.
import { setTimeout as sleep } from "node:timers/promises";
import { LocalCluster } from "../../../src/drill/servers/local-cluster.ts";
import type { Scene } from "./scene.ts";

/** Returns the faults that it has found. */
export type Way = (scene: Scene) => Promise<readonly string[]>;

const system = "--system-context sys";
const usualWindowMs = 120_000;
/** The history must be older than the duplicate window, or the tail is the whole stream. */
const shortWindowMs = 10_000;

async function drain(scene: Scene): Promise<readonly string[]> {
  const cluster = scene.old;
  const leaving = cluster.servers.map(({ name }) => name);
  await scene.begin(usualWindowMs);
  const added: string[] = [];
  await scene.measure("add", async () => {
    for (const _ of leaving) added.push((await cluster.add()).url);
    await cluster.ready();
  });
  await scene.pointAt(added);
  for (const name of leaving) {
    await scene.measure(`drain ${name}`, async () => {
      const said = await scene.relight(`cluster apply ${system} --drain ${name} --yes`, 3);
      if (!said.includes(`${name} is drained`)) throw new Error(`${name} was not emptied:\n${said}`);
    });
    await scene.measure(`remove ${name}`, async () => {
      await cluster.node(name).terminate("SIGTERM");
      await scene.relight(`cluster apply ${system} --gone ${name} --yes`);
    });
    await cluster.discard(name);
  }
  await scene.relight(`cluster status ${system}`);
  await scene.relight("backup");
  return [...(await faultsOfSites(scene)), ...(await scene.findFaults())];
}

const restore =
  ({ isTail }: { readonly isTail: boolean }): Way =>
  async (scene) => {
    await scene.begin(shortWindowMs);
    await using cluster = await LocalCluster.start({ binary: scene.old.servers[0]?.binary, name: "new", prefix: "m" });
    await sleep(shortWindowMs);
    let snapshot = "";
    await scene.measure("move", async () => {
      await scene.applications.stop();
      snapshot = /Snapshot (\S+):/.exec(await scene.relight("backup"))?.[1] ?? "";
      await scene.pointAt(cluster.urls);
      await scene.relight("site move prod --yes");
      await scene.relight(isTail ? "restore latest --tail" : "restore latest");
      await scene.applications.start(cluster.urls);
    });
    await scene.old.stop();
    if (isTail) {
      if (!/^WARN .* older messages? /m.test(await scene.relight("backup")))
        return ["the backup does not report the missing history"];
      await scene.measure("merge", async () => {
        await scene.relight(`restore ${snapshot} ORDERS AUDIT --if-exists merge --yes`);
      });
    }
    await scene.relight("backup");
    return [...(await faultsOfSites(scene)), ...(await scene.findFaults())];
  };

/** The backups of the new servers must continue those of the old ones, and leave nothing to act on. */
async function faultsOfSites(scene: Scene): Promise<readonly string[]> {
  await scene.relight("status");
  const { sites } = JSON.parse(await scene.relight("site ls --json")) as { readonly sites: readonly unknown[] };
  return sites.length === 1 ? [] : [`the repository has ${sites.length} sites`];
}

export const ways: Readonly<Record<string, Way>> = {
  drain,
  restore: restore({ isTail: false }),
  tail: restore({ isTail: true }),
};
