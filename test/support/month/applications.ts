import { setTimeout as sleep } from "node:timers/promises";
import type { Client, StreamShape, TakeOptions } from "./client.ts";

export interface Application {
  readonly name: string;
  readonly streams: readonly StreamShape[];
  /** One day's work. */
  work(client: Client, day: number): Promise<unknown>;
}

export const dayMs = 3_000;
/** What lives for less than a day gets the shortest age that servers take without complaint. */
const days = (count: number): object => ({ max_age: Math.max(count * dayMs, 2_000) * 1e6, duplicate_window: 1e9 });
const brief = days(0);
const memory = { storage: "memory" };

const stream = (name: string, settings: object = {}, consumers: readonly string[] = []): StreamShape => ({
  config: { name, subjects: [`${name}.>`], ...settings },
  consumers,
});
const usualBucket = { max_msgs_per_subject: 1, discard: "new", allow_rollup_hdrs: true, deny_delete: true };
const bucket = (name: string, settings: object = {}): StreamShape =>
  stream(`KV_${name}`, { subjects: [`$KV.${name}.>`], ...usualBucket, ...settings });

export const keys = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}`);

/**
 * Publishes and finishes jobs in rounds, so that backups see a backlog that moves. Every fifth delivery is retried later,
 * and a few cancelled jobs are purged. On every seventh day, the workers finish the whole backlog at once instead.
 *
 * The agent reads a queue's size shortly after a purge. A purge right before the queue runs empty therefore counts as a
 * purge of everything, and raises an alarm by design: see "Detect purges" in docs/agent.md.
 */
async function workBusily(client: Client, day: number, name: string, consumers: readonly string[]): Promise<void> {
  const takeJobs = (options: TakeOptions): Promise<unknown> =>
    Promise.all(consumers.map((consumer) => client.take(name, consumer, options)));
  if (day % 7 === 0) await client.publish(`${name}.job`, 200);
  const drainsBacklog = day % 7 === 6;
  if (!drainsBacklog) await client.publish(`${name}.cancelled`, 3);
  for (let round = 0; round < 5; round++) {
    await Promise.all([client.publish(`${name}.job`, 20), takeJobs({ batch: 25, retryEvery: 5 }), sleep(dayMs / 10)]);
  }
  if (drainsBacklog) await takeJobs({});
  else await client.api(`STREAM.PURGE.${name}`, { filter: `${name}.cancelled` });
}

export const applications: readonly Application[] = [
  {
    name: "ownCloud Infinite Scale",
    streams: [
      stream("main-queue", days(7), ["search"]),
      bucket("service-registry", { ...memory, ...brief }),
      bucket("storage-users", { ...memory, ...days(1) }),
      bucket("userlog", days(14)),
    ],
    async work(client, day) {
      await client.publish("main-queue.event", 10);
      await client.take("main-queue", "search");
      await client.put("service-registry", keys("service", 25));
      await client.put("storage-users", keys(`upload${day}-`, 12));
      await client.put("userlog", keys(`event${day}-`, 5));
    },
  },
  {
    name: "wasmCloud",
    streams: [
      stream("wadm_events", brief),
      stream("wadm_commands", brief),
      stream(
        "wadm_queue",
        {
          retention: "workqueue",
          subjects: [],
          sources: ["wadm_events", "wadm_commands"].map((name) => ({
            name,
            subject_transforms: [{ src: `${name}.>`, dest: `queue.${name}.>` }],
          })),
        },
        ["wadm"],
      ),
      bucket("wadm_state"),
    ],
    async work(client) {
      await client.publish("wadm_events.heartbeat", 5);
      await client.publish("wadm_commands.scale", 2);
      await client.put("wadm_state", keys("host", 4));
      await client.take("wadm_queue", "wadm");
    },
  },
  {
    name: "Dendrite",
    streams: [
      stream("OutputRoomEvent", { retention: "interest" }, ["sync"]),
      stream("OutputTypingEvent", { retention: "interest", ...memory, ...brief }, ["sync"]),
      stream("OutputPresenceEvent", { retention: "interest", ...memory, ...days(2) }, ["sync"]),
    ],
    async work(client) {
      for (const name of ["OutputRoomEvent", "OutputTypingEvent", "OutputPresenceEvent"]) {
        await client.take(name, "sync");
        await client.publish(`${name}.room`, 3);
      }
    },
  },
  {
    name: "k3s",
    streams: [bucket("kine", { max_msgs_per_subject: 10 })],
    async work(client, day) {
      if (day === 0) await client.put("kine", keys("pod", 200));
      await client.put("kine", keys("lease", 3));
      await client.put("kine", keys(`event${day}-`, 10 + (day % 3) * 15));
      if (day === 0) return;
      const old = keys(`event${day - 1}-`, 10 + ((day - 1) % 3) * 15);
      await client.put("kine", old, "tombstone");
      await client.delete("kine", old);
    },
  },
  {
    name: "a Go service",
    streams: [
      stream("LOG", {}, ["billing"]),
      stream("ORDERS"),
      stream("JOBS", { retention: "workqueue" }, ["worker"]),
      bucket("users"),
    ],
    async work(client, day) {
      await client.put("users", day === 0 ? keys("user", 300) : [`new${day}`]);
      for (const name of ["LOG", "ORDERS"]) await client.publish(`${name}.entry`, 20);
      await client.take("LOG", "billing");
      await client.publish("JOBS.mail", 15);
      if (day % 3 === 2) await client.take("JOBS", "worker");
    },
  },
  {
    name: "busy queues",
    streams: [
      stream("TASKS", { retention: "workqueue" }, ["worker"]),
      stream("NOTICES", { retention: "interest" }, ["mail", "audit"]),
      stream("SESSIONS"),
    ],
    async work(client, day) {
      await Promise.all([
        workBusily(client, day, "TASKS", ["worker"]),
        workBusily(client, day, "NOTICES", ["mail", "audit"]),
      ]);
      await client.publish("SESSIONS.event", day === 0 ? 200 : 5);
      await client.publish(`SESSIONS.user${day}`, 3);
      await client.api("STREAM.PURGE.SESSIONS", { filter: `SESSIONS.user${day - 1}` });
    },
  },
  {
    name: "locks and sessions",
    streams: [bucket("locks"), bucket("sessions", days(1))],
    async work(client, day) {
      await (day % 2 === 0 ? client.put("locks", keys("lock", 3)) : client.delete("locks", keys("lock", 3)));
      if (day % 5 === 0) await client.put("sessions", keys(`session${day}-`, 100));
    },
  },
  {
    // argoproj/argo-events, manifests/base/controller-manager/controller-config.yaml. Its max_msgs is 50,000.
    name: "Argo Events",
    streams: [stream("default", { subjects: ["default.*.*"], max_msgs: 50, ...days(7) }, ["sensor"])],
    work: (client) => client.publish("default.webhook.push", 20).then(() => client.take("default", "sensor")),
  },
  {
    // numaproj/numaflow, config/base/controller-manager/numaflow-controller-config.yaml. Its max_msgs is 100,000.
    name: "Numaflow",
    streams: [
      stream("buffer", { max_msgs: 100, ...days(3) }, ["vertex"]),
      bucket("OT", brief),
      bucket("PROCESSORS", days(3)),
    ],
    async work(client, day) {
      await client.publish("buffer.0", day % 7 === 0 ? 250 : 30);
      await client.take("buffer", "vertex");
      for (const name of ["OT", "PROCESSORS"]) await client.put(name, keys(`pod${day >> 2}-`, 12));
    },
  },
  {
    // choria-io/website, docs/content/streams/configuration/_index.md.
    name: "Choria",
    streams: [
      stream("CHORIA_EVENTS", days(30)),
      stream("CHORIA_STREAM_ADVISORIES", { subjects: ["$JS.EVENT.ADVISORY.STREAM.>"], ...days(30) }),
    ],
    work: (client) => client.publish("CHORIA_EVENTS.alive", 10),
  },
  {
    // Magistrala's `jsStreamConfig`, in its package for NATS.
    name: "Magistrala",
    streams: [stream("channels", { max_msgs_per_subject: 1e6, max_msg_size: 2 ** 20, ...days(1) })],
    work: (client, day) => client.publish(`channels.${day % 4}`, 25),
  },
];
