import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { RawBucket } from "../bucket-clients.ts";
import { republish } from "../bystanders/bystanders.ts";
import { eventually } from "../eventually.ts";
import { jsRequest } from "../js-request.ts";
import { createStream, purgeStream } from "../stream-setup.ts";
import type { Stage } from "./stage.ts";
import type { StageHost } from "./stage-host.ts";
import { readExpected, StageStream, withMore } from "./stage-streams.ts";
import type { ExpectedStream, Task } from "./task.ts";

export type Source = "repository" | "directory";

/** A kind of work that restores streams. */
export interface Job {
  readonly sources: readonly Source[];
  readonly needsCluster?: boolean;
  /** It changes one live stream, which has `republish`, and can run beside bystanders. */
  readonly hasBystanders?: boolean;
  /** It merges, and no stream that the backup knows is left. */
  readonly losesEveryStream?: boolean;
  /** The requests before the first one with this subject belong to other work. */
  readonly beginsAt?: RegExp;
  /** Starts servers on an empty stage, makes a backup, and lets the accident happen. */
  prepare(stage: Stage, host: StageHost, source: Source): Promise<Task>;
}

export const inRepository = "--repository {stage}/repository";
export const inAllAccounts = "--all-accounts --system-creds {stage}/sys.creds --signing-keys {stage}/nkeys";
const asSystem = "--system-user sys --system-password sys";

const restoreFrom: Readonly<Record<Source, string>> = {
  repository: `restore latest ${inRepository}`,
  directory: "account restore {stage}/backup",
};

async function backUp(host: StageHost, source: Source, flags = ""): Promise<void> {
  if (source === "repository") await host.succeed(`init --no-encryption ${inRepository}`);
  await host.succeed(
    source === "repository" ? `backup ${inRepository} ${flags}`.trim() : "account backup {stage}/backup",
  );
}

async function fillAll(streams: readonly StageStream[]): Promise<readonly ExpectedStream[]> {
  const filled: ExpectedStream[] = [];
  for (const stream of streams) filled.push(await stream.fill());
  return filled;
}

/** Three streams that take different ways back. */
async function loseThree(stage: Stage, host: StageHost, source: Source): Promise<readonly ExpectedStream[]> {
  await stage.found();
  const streams = [
    new StageStream(stage, "CACHE", { storage: "memory" }),
    new StageStream(stage, "JOBS", { retention: "workqueue" }),
    new StageStream(stage, "ORDERS"),
  ];
  const filled = await fillAll(streams);
  await backUp(host, source);
  for (const stream of streams) await stream.delete();
  return filled;
}

/** Deletes the stream and creates it again, as a controller does. Returns its new messages. */
async function createAgain(stream: StageStream): Promise<readonly string[]> {
  await stream.delete();
  await stream.create();
  return await stream.publish("new", 3);
}

/** The live stream with the old messages after its new ones. A program may publish in between. */
async function appendedTo(stage: Stage, old: ExpectedStream, fresh: readonly string[]): Promise<ExpectedStream> {
  const live = await readExpected(stage, old.config.name, old.subject);
  return { ...withMore({ ...live, unread: fresh }, old.messages), isUnordered: true };
}

export const jobs = {
  restore: {
    sources: ["repository", "directory"],
    async prepare(stage, host, source) {
      return { command: restoreFrom[source], streams: await loseThree(stage, host, source) };
    },
  },

  replace: {
    sources: ["repository", "directory"],
    async prepare(stage, host, source) {
      await stage.found();
      const orders = new StageStream(stage, "ORDERS");
      const old = await orders.fill();
      await backUp(host, source);
      await orders.publish("new", 3);
      const safety = source === "directory" ? " --safety-dir {stage}/safety" : "";
      const command = `${restoreFrom[source]} --if-exists replace${safety}`;
      return { command, streams: [old], replaced: { ORDERS: 9 } };
    },
  },

  /** A stream was purged. */
  undo: {
    sources: ["repository"],
    hasBystanders: true,
    async prepare(stage, host, source) {
      await stage.found();
      const orders = new StageStream(stage, "ORDERS", { republish });
      const old = await orders.fill();
      await backUp(host, source);
      await purgeStream(await stage.connect(), "ORDERS");
      return { command: `undo ORDERS --yes ${inRepository}`, streams: [withMore(old, await orders.publish("new", 3))] };
    },
  },

  /** A stream was created again, and has used the old sequences for new messages. */
  merge: {
    losesEveryStream: true,
    sources: ["repository", "directory"],
    hasBystanders: true,
    async prepare(stage, host, source) {
      await stage.found();
      const orders = new StageStream(stage, "ORDERS", { republish });
      const old = await orders.fill();
      await backUp(host, source);
      const streams = [withMore(old, await createAgain(orders))];
      return { command: `${restoreFrom[source]} --if-exists merge --yes`, streams };
    },
  },

  /** A stream was purged, and gets its old messages at its end. */
  append: {
    sources: ["repository", "directory"],
    hasBystanders: true,
    async prepare(stage, host, source) {
      await stage.found();
      const orders = new StageStream(stage, "ORDERS", { republish });
      const old = await orders.fill();
      await backUp(host, source);
      await purgeStream(await stage.connect(), "ORDERS");
      const streams = [await appendedTo(stage, old, await orders.publish("new", 3))];
      return { command: `${restoreFrom[source]} --if-exists merge --append --yes`, streams };
    },
  },

  /** A work queue was created again, so appending is the default. */
  queue: {
    losesEveryStream: true,
    sources: ["repository"],
    hasBystanders: true,
    async prepare(stage, host, source) {
      await stage.found();
      const queue = new StageStream(stage, "JOBS", { retention: "workqueue", republish });
      const old = await queue.fill();
      await backUp(host, source);
      const streams = [await appendedTo(stage, old, await createAgain(queue))];
      return { command: `undo JOBS --yes ${inRepository}`, streams };
    },
  },

  /** A stream was created again beside its mirror, which alone has the messages between the backup and the accident. */
  mirror: {
    sources: ["repository", "directory"],
    async prepare(stage, host, source) {
      await stage.found();
      const orders = new StageStream(stage, "ORDERS");
      const old = await orders.fill();
      const replicas = stage.setting.size;
      await createStream(await stage.connect(), { name: "STANDBY", mirror: { name: "ORDERS" } }, { replicas });
      const mirrored = (count: number): Promise<ExpectedStream> =>
        eventually(async () => {
          const standby = await readExpected(stage, "STANDBY", "ORDERS.a");
          assert.equal(standby.messages.length, count);
          return standby;
        });
      await mirrored(6);
      await backUp(host, source);
      const between = await orders.publish("between", 2);
      const standby = await mirrored(8);
      const fresh = await createAgain(orders);
      const merge = "stream restore {stage}/backup/ORDERS --if-exists merge";
      return {
        command: `${source === "repository" ? `undo ORDERS ${inRepository}` : merge} --yes`,
        streams: [withMore(old, [...between, ...fresh]), withMore(standby, fresh)],
      };
    },
  },

  /** Keys were overwritten. Their history shows a value that is written twice. */
  bucket: {
    sources: ["repository"],
    async prepare(stage, host, source) {
      await stage.found();
      const settings = { max_msgs_per_subject: 10, num_replicas: stage.setting.size };
      const bucket = await RawBucket.create(await stage.connect(), "conf", settings);
      await bucket.putAll({ a: "good", b: "good", c: "good", d: "good" });
      await backUp(host, source);
      const moment = new Date().toISOString();
      await sleep(20);
      await bucket.putAll({ a: "bad", b: "bad", c: "bad" });
      const now = await readExpected(stage, "KV_conf", "$KV.conf.other");
      const written = ["a", "b", "c"].map((key) => `$KV.conf.${key} good`);
      return {
        // Without the keys, a second run would delete the key of a program that has published in between.
        command: `undo KV_conf --at ${moment} --key a --key b --key c --key d --yes ${inRepository}`,
        streams: [{ ...withMore(now, written), isUnordered: true }],
      };
    },
  },

  /** All servers are new, and know no account. */
  site: {
    sources: ["repository"],
    async prepare(stage, host, source) {
      await stage.found(["SHOP", "AUDIT"]);
      const streams = await fillAll([
        new StageStream(stage, "ORDERS", {}, "SHOP"),
        new StageStream(stage, "JOBS", { retention: "workqueue" }, "SHOP"),
        new StageStream(stage, "NOTES", {}, "AUDIT"),
      ]);
      await backUp(host, source, inAllAccounts);
      await stage.wipe();
      return { command: `${restoreFrom.repository} ${inAllAccounts} --yes`, streams };
    },
  },

  shard: {
    sources: ["repository"],
    async prepare(stage, host, source) {
      const shard = (index: number): string => `${restoreFrom.repository} --shard ${index}/2`;
      return { command: shard(1), others: [shard(0)], streams: await loseThree(stage, host, source) };
    },
  },

  /** A server is lost with the only replica of a stream. */
  recovery: {
    sources: ["repository", "directory"],
    needsCluster: true,
    beginsAt: /^\$JS\.API\.SERVER\.REMOVE/,
    async prepare(stage, host, source) {
      await stage.found();
      const old = await new StageStream(stage, "ORDERS", { num_replicas: 1 }).fill();
      const { cluster } = await jsRequest<{ cluster: { leader: string } }>(await stage.connect(), "STREAM.INFO.ORDERS");
      await backUp(host, source);
      await host.succeed(`cluster status ${asSystem}`);
      const backups = source === "repository" ? inRepository : "--backups {stage}/backup";
      const command = `cluster apply --gone ${cluster.leader} ${backups} ${asSystem} --without-spare --yes`;
      return { command, streams: [old], lostServer: cluster.leader };
    },
  },
} as const satisfies Readonly<Record<string, Job>>;

export type JobName = keyof typeof jobs;
