import { setTimeout as sleep } from "node:timers/promises";
import { jsRequest } from "../js-request.ts";
import type { Application } from "./application.ts";
import type { Expected } from "./judge.ts";
import type { Operator } from "./operator.ts";
import type { Program } from "./programs.ts";
import type { Servers } from "./servers.ts";

export interface Scene {
  readonly application: Application;
  readonly servers: Servers;
  readonly operator: Operator;
  /** The server version to move to. */
  readonly otherVersion: string;
}

export interface Event {
  readonly expected: Expected;
  appliesTo?(program: Program): boolean;
  /** Makes the last backup, and lets the event happen. The producer and the worker run before and afterwards. */
  play(scene: Scene): Promise<void>;
}

/** Long enough for a few dozen jobs, and for two uploads of Litestream. */
const whileMs = 2_000;

/** A job that is done already cannot be missed, so the worker is stopped, and the backup has jobs that wait. */
async function backUpWithBacklog({ application, operator }: Scene): Promise<void> {
  if (application.hasQueue) await application.stopWorker();
  await sleep(whileMs);
  await operator.backUp();
  await sleep(whileMs);
}

const restart: Event = {
  expected: "nothing",
  async play({ servers, operator }) {
    await operator.backUp();
    await servers.restart();
  },
};

const purge: Event = {
  expected: "a loss",
  async play(scene) {
    const { application } = scene;
    await backUpWithBacklog(scene);
    for (const stream of application.program.streams) await jsRequest(application.host.nc, `STREAM.PURGE.${stream}`);
    await application.startWorker();
  },
};

async function deleteConsumer(scene: Scene): Promise<void> {
  const { application } = scene;
  const { host, program } = application;
  await backUpWithBacklog(scene);
  await jsRequest(host.nc, `CONSUMER.DELETE.${program.streams[0]}.${(await application.consumer()).name}`);
}

/**
 * With default settings, the application's new consumer reads the whole stream again, and leaves nothing to undo. So
 * the consumer is deleted twice, and the second time the operator comes before the worker.
 */
const deletedConsumer: Event = {
  expected: "a command",
  appliesTo: ({ consumer }) => consumer?.madeBy === "worker",
  async play(scene) {
    const { application, operator } = scene;
    await deleteConsumer(scene);
    await application.startWorker();
    await sleep(whileMs);
    await operator.recover();
    await deleteConsumer(scene);
    await operator.recover();
    await application.startWorker();
  },
};

const lostDisk: Event = {
  expected: "a loss",
  async play(scene) {
    const { application, servers } = scene;
    await backUpWithBacklog(scene);
    await servers.startEmpty();
    await application.program.declare?.(application.host);
    await application.startWorker();
  },
};

/** The application stops for the move, and the restore is that of docs/guide/lost-server.md. */
const move: Event = {
  expected: "nothing",
  async play({ application, servers, operator, otherVersion }) {
    await application.stopWorker();
    await sleep(whileMs);
    await application.stopProducer();
    await operator.backUp();
    await servers.startEmpty(otherVersion);
    await operator.carryOut("relight restore latest --if-exists merge");
    await application.startWorker();
    await application.startProducer();
  },
};

export const events = { restart, purge, "deleted-consumer": deletedConsumer, "lost-disk": lostDisk, move } as const;
