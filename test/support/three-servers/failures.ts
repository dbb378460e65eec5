import assert from "node:assert/strict";
import { cp, glob, rm, writeFile } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { flipByte, flipByteOfMeta } from "../cluster-harness/flip-byte.ts";
import { eventually } from "../eventually.ts";
import { jsRequest } from "../js-request.ts";
import { probeEveryMs } from "./agent.ts";
import { type Installation, type InstallationOptions, leaderOf } from "./installation.ts";
import type { Evidence } from "./judge.ts";

/** What has happened, as far as the operator knows it. */
export interface Facts {
  /** The last moment at which the failure has destroyed something. */
  readonly at: number;
  /** The servers that cannot start with their old store. */
  readonly lostDisks?: readonly string[];
  /** Those servers cannot return under their names. */
  readonly isNameLost?: boolean;
  /** The file that has filled a disk. */
  readonly ballast?: string;
}

export interface Failure {
  readonly name: string;
  readonly alarm: Evidence["alarm"];
  /** The installation before the failure, if it is not simply one of `version`. */
  before?(version: string): InstallationOptions;
  strike(installation: Installation, version: string): Promise<Facts>;
  /** Runs before the judge reads the streams. */
  expose?(installation: Installation): Promise<void>;
}

const earlierVersions: Readonly<Record<string, string>> = {
  "2.10": "2.9",
  "2.11": "2.10",
  "2.12": "2.11",
  "2.14": "2.12",
  "2.15": "2.14",
};
const diskSize = 32;

export const failures: readonly Failure[] = [
  { name: "disk-wiped", alarm: "required", strike: returnEmpty },
  {
    // Nobody reacts before the next backup, which finds the loss too.
    name: "disk-wiped-at-night",
    alarm: "required",
    async strike(installation) {
      const facts = await returnEmpty(installation);
      await sleep(probeEveryMs * 1.5);
      await installation.agent.backUp();
      await sleep(probeEveryMs);
      return facts;
    },
  },
  {
    name: "two-disks-wiped",
    alarm: "required",
    async strike({ cluster, victim }) {
      const lostDisks = [victim, ...cluster.servers.filter((one) => one !== victim).slice(0, 1)].map(
        ({ name }) => name,
      );
      await Promise.all(lostDisks.map((name) => cluster.wipe(name)));
      return { at: Date.now(), lostDisks };
    },
  },
  {
    // As in Kubernetes, where one pod gets its new volume before the other.
    name: "two-wiped-one-back",
    alarm: "required",
    async strike({ cluster, victim }) {
      const other = cluster.servers.find((one) => one !== victim) ?? assert.fail("there is no second server");
      await Promise.all([victim, other].map(({ name }) => cluster.wipe(name)));
      const at = Date.now();
      await victim.launch();
      return { at, lostDisks: [other.name] };
    },
  },
  { name: "power-cut", alarm: "required", strike: cutPower },
  {
    // From 2.14 on the server does not start. From 2.10 to 2.12 it usually gets a new snapshot from the leader.
    name: "corrupt-meta",
    alarm: "allowed",
    async strike({ victim, transcript }) {
      await victim.terminate("SIGTERM");
      const at = Date.now();
      await flipByteOfMeta(victim);
      await victim.launch().catch((error: Error) => transcript.note(`${victim.name} does not start`, error.message));
      return { at };
    },
  },
  {
    name: "full-disk",
    alarm: "required",
    before: (version) => ({ version, diskSize }),
    async strike({ victim }) {
      const ballast = join(dirname(victim.storeDirectory), "ballast");
      await assert.rejects(writeFile(ballast, Buffer.alloc(diskSize * 2 ** 20)), { code: "ENOSPC" });
      return { at: Date.now(), ballast };
    },
  },
  {
    name: "flipped-bits",
    alarm: "required",
    before: (version) => ({ version, verifyEvery: "1m" }),
    async strike(installation) {
      const { applications, cluster, victim } = installation;
      // A server checks its last block when it starts, so the damage must be in an earlier one. A block has 8 MB.
      await applications.grow("ORDERS", 90, 100_000);
      await sleep(2_000);
      await victim.terminate("SIGTERM");
      await flipByte(victim, "APP", "ORDERS");
      const at = Date.now();
      await victim.launch();
      await cluster.ready();
      await letVictimLead(installation);
      return { at };
    },
    expose: letVictimLead,
  },
  {
    // It stays down until the alarm has come.
    name: "pod-pending",
    alarm: "required",
    async strike({ victim }) {
      await victim.terminate("SIGTERM");
      return { at: Date.now() };
    },
  },
  {
    name: "new-name",
    alarm: "required",
    async strike({ cluster, victim }) {
      await cluster.wipe(victim.name);
      return { at: Date.now(), lostDisks: [victim.name], isNameLost: true };
    },
  },
  { name: "rolling-restart", alarm: "forbidden", strike: restartEach },
  {
    name: "rolling-upgrade",
    alarm: "forbidden",
    before: (version) => ({
      version: earlierVersions[version.split(".", 2).join(".")] ?? assert.fail(`no version comes before ${version}`),
    }),
    async strike(installation, version) {
      await installation.install(version);
      return await restartEach(installation);
    },
  },
];

async function returnEmpty({ cluster, victim }: Installation): Promise<Facts> {
  await cluster.wipe(victim.name);
  const at = Date.now();
  await victim.launch();
  return { at };
}

/** Each server is down for so long that most probes meet one that is. */
async function restartEach({ cluster, transcript }: Installation): Promise<Facts> {
  const at = Date.now();
  for (const server of cluster.servers) {
    await server.terminate("SIGTERM");
    await sleep(probeEveryMs * 0.75);
    await server.launch();
    await cluster.ready();
    const { version } = (await (await fetch(`${server.monitorUrl}/varz`)).json()) as { version: string };
    transcript.note(`${server.name} is back with ${version}`);
  }
  return { at };
}

/**
 * Servers flush their files every two minutes. Here the messages and the logs of all streams lose their last 45 s, and
 * the files of the consumers happen to have reached the disk.
 */
async function cutPower({ cluster, directory }: Installation): Promise<Facts> {
  const flushed = ({ name }: LocalServer): string => join(directory, "flushed", name);
  const signalAll = (signal: NodeJS.Signals): void => {
    for (const { pid } of cluster.servers) if (pid > 0) process.kill(pid, signal);
  };
  signalAll("SIGSTOP");
  try {
    await Promise.all(cluster.servers.map((server) => copyStreams(server.storeDirectory, flushed(server))));
  } finally {
    signalAll("SIGCONT");
  }
  await sleep(45_000);
  await Promise.all(cluster.servers.map((server) => server.kill()));
  const at = Date.now();
  await Promise.all(cluster.servers.map((server) => copyStreams(flushed(server), server.storeDirectory)));
  await Promise.all(cluster.servers.map((server) => server.launch()));
  return { at };
}

async function copyStreams(from: string, to: string): Promise<void> {
  for await (const path of glob([`${from}/jetstream/APP/streams/*/msgs`, `${from}/jetstream/SYS/_js_/S-*`])) {
    const target = join(to, relative(from, path));
    await rm(target, { recursive: true, force: true });
    await cp(path, target, { recursive: true });
  }
}

/** The leader answers readers, so this shows them the replica that was damaged. */
async function letVictimLead({ nc, victim }: Installation): Promise<void> {
  const placement = /^2\.(?:9|10)\./.test(victim.version) ? undefined : { placement: { preferred: victim.name } };
  await eventually(async () => {
    if ((await leaderOf(nc, "ORDERS")) === victim.name) return;
    await jsRequest(nc, "STREAM.LEADER.STEPDOWN.ORDERS", placement, { timeout: 5_000 });
    assert.fail(`${victim.name} does not lead ORDERS`);
  }, 2_000);
}
