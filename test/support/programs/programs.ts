import assert from "node:assert/strict";
import { copyFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { runProgram } from "../../../src/drill/servers/run-program.ts";
import { cached, pythonPackages } from "../clients/cached.ts";
import { eventually } from "../eventually.ts";
import { jsRequest } from "../js-request.ts";
import type { Command, Processes } from "./processes.ts";

/** Where an application runs. */
export interface Host {
  readonly directory: string;
  readonly url: string;
  readonly nc: NatsConnection;
  readonly processes: Processes;
  /** What {@link Program.install} has returned. */
  readonly installed: string;
}

/** An application that is built on a real program, with that program's default settings. */
export interface Program {
  readonly servers: 1 | 3;
  /** The streams that have its data. */
  readonly streams: readonly [string, ...string[]];
  /** Its worker's consumer on the first stream; `filter` tells it from others. Left out if the worker reads no stream. */
  readonly consumer?: { readonly madeBy: "worker" | "server"; readonly filter?: string };
  /** Gets the program into the cache. Returns the directory of its Python packages, or the path of its binary. */
  install(): Promise<string>;
  producer(host: Host): Command;
  worker(host: Host): Command;
  /** What a deployment creates before the worker starts, and again after a lost disk. */
  declare?(host: Host): Promise<void>;
  /** Runs once, before the load begins. */
  prepare?(host: Host): Promise<void>;
  /** Makes the program show the jobs that its worker does not report. */
  collect?(host: Host): Promise<void>;
  /** The program's own command that writes a full copy of its data. It needs the worker stopped. */
  fullCopy?(host: Host): Command;
}

export const pythonDirectory = join(import.meta.dirname, "python");
const python = (file: string, ...args: string[]): Command => ["python3", join(pythonDirectory, file), ...args];
const natsPy = "nats-py==2.17.0";

const mqtt: Program = {
  servers: 1,
  streams: ["$MQTT_msgs", "$MQTT_rmsgs"],
  consumer: { madeBy: "server", filter: "$MQTT.msgs.jobs.worker" },
  install: () => pythonPackages("paho-mqtt==2.2.0"),
  producer: () => python("with_paho.py", "producer"),
  worker: () => python("with_paho.py", "worker"),
  prepare: async ({ processes }) => assert.ok(await processes.run("the sleeper", python("with_paho.py", "enrol"))),
  collect: ({ processes }) => processes.start("the sleeper", python("with_paho.py", "wake")).ready(),
};

const taskiq: Program = {
  servers: 1,
  streams: ["taskiq_jetstream"],
  consumer: { madeBy: "worker" },
  install: () => pythonPackages("taskiq==0.13.0", "taskiq-nats==0.7.0", natsPy),
  producer: () => python("with_taskiq.py"),
  worker: () => ["python3", "-m", "taskiq", "worker", "with_taskiq:broker"],
};

const faststream: Program = {
  servers: 3,
  streams: ["jobs"],
  consumer: { madeBy: "worker" },
  install: () => pythonPackages("faststream==0.7.9", natsPy),
  producer: () => python("with_faststream.py", "producer"),
  worker: () => python("with_faststream.py", "worker"),
};

const litestreamPackage = "litestream=0.5.10";
const databaseOf = ({ directory }: Host): string => join(directory, "app.db");
const replicaOf = ({ url }: Host): string => `${url.split(",")[0]}/replica`;

const litestream: Program = {
  servers: 1,
  streams: ["OBJ_replica"],
  install: () =>
    cached(litestreamPackage, async (target) => {
      const prefix = `${target}.environment`;
      const channel = ["--override-channels", "--channel", "conda-forge"];
      const create = ["create", "--yes", "--quiet", "--prefix", prefix, ...channel, litestreamPackage];
      await runProgram("micromamba", create, { timeoutMs: 600_000 });
      await copyFile(join(prefix, "bin", "litestream"), target);
      await rm(prefix, { recursive: true });
    }),
  producer: (host) => python("with_sqlite.py", "producer", databaseOf(host)),
  worker: (host) => [host.installed, "replicate", databaseOf(host), replicaOf(host)],
  fullCopy: (host) => [host.installed, "replicate", "-once", "-force-snapshot", databaseOf(host), replicaOf(host)],
  // Litestream does not create its object store. These are the settings of `nats object add`.
  async declare({ nc, url }) {
    const subjects = ["$O.replica.C.>", "$O.replica.M.>"];
    const settings = { discard: "new", allow_rollup_hdrs: true, allow_direct: true };
    const config = { name: "OBJ_replica", subjects, num_replicas: url.split(",").length, ...settings };
    // The client drops a request that it gets while it reconnects.
    await eventually(() => jsRequest(nc, "STREAM.CREATE.OBJ_replica", config, { timeout: 2_000 }));
  },
  async collect(host) {
    const { directory, installed, processes } = host;
    const restored = join(directory, "restored.db");
    // Litestream uploads once a second.
    await sleep(5_000);
    if (await processes.run("litestream restore", [installed, "restore", "-o", restored, replicaOf(host)]))
      await processes.run("the reader of the rows", python("with_sqlite.py", "rows", restored));
  },
};

export const programs = { "paho-mqtt": mqtt, taskiq, faststream, litestream } as const;
