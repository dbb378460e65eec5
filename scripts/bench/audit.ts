// npm run bench -- audit [--rate 5000] [--seconds 20] [--server-version 2.15]
// Runs an agent under a load of JetStream API requests, with and without the subscription to their audit events.
// Each run backs up 2 MB of new messages again and again, and ends with the purge of a work queue. Linux only.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { freePorts } from "../../src/drill/servers/free-ports.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { fillStream } from "../../test/support/fill.ts";
import { createConsumer, createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { median, usageOf } from "./measure-command.ts";

const { values } = parseArgs({
  options: {
    rate: { type: "string", default: "5000" },
    seconds: { type: "string", default: "20" },
    "server-version": { type: "string", default: "2.15" },
  },
});
const rate = Number(values.rate);
const seconds = Number(values.seconds);
if (![rate, seconds].every((count) => Number.isSafeInteger(count) && count > 0)) {
  console.error("--rate and --seconds take whole numbers");
  process.exit(2);
}

/** Requests consumer information until the signal is aborted. Returns the responses per second. */
async function sendRequests(nc: NatsConnection, signal: AbortSignal): Promise<number> {
  const responses = nc.subscribe("bench.responses", { callback: () => {} });
  const began = performance.now();
  for (let sent = 0; !signal.aborted; await sleep(10)) {
    const due = Math.min(((performance.now() - began) * rate) / 1_000, responses.getReceived() + rate);
    for (; sent < due; sent++) nc.publish("$JS.API.CONSUMER.INFO.JOBS.worker", "", { reply: "bench.responses" });
  }
  return (1_000 * responses.getReceived()) / (performance.now() - began);
}

async function readLastBackupSeconds(port: number): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  return Number(/^relight_job_seconds\{kind="backup"\} (\S+)/m.exec(metrics)?.[1]);
}

async function measureAgent(auditEvents: boolean) {
  await using server = await LocalServer.start({ version: values["server-version"] });
  await using nc = await connect({ servers: server.url });
  await Repository.init(new DiskStore(join(server.directory, "repository")), undefined);
  await createStream(nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
  await createStream(nc, { name: "JOBS", subjects: ["JOBS.>"], retention: "workqueue" });
  await createConsumer(nc, "JOBS", { durable_name: "worker" });
  await fillStream(nc, "JOBS", { messages: 3_100, size: 20, kind: "random", subjects: ["JOBS.a"] });
  const [port = 0] = await freePorts(1);
  await using agent = new AgentProcess(server.directory, join(server.directory, "relight.yaml"), [
    `server: ${server.url}`,
    "repository: repository",
    `listen: ${port}`,
    "drill: false",
    "rpo: 15m",
    "backup: { every: 2s }",
    `audit_events: ${auditEvents}`,
  ]);
  await agent.says("verification");

  const stop = new AbortController();
  const load = sendRequests(nc, stop.signal);
  const before = { at: performance.now(), usage: usageOf(agent.pid), server: usageOf(server.pid) };
  const backupSeconds: number[] = [];
  while (performance.now() - before.at < 1_000 * seconds) {
    const seen = agent.lines.length;
    await fillStream(nc, "ORDERS", { messages: 2_000, size: 1_000, kind: "random", subjects: ["ORDERS.a"] });
    await agent.says("backup", undefined, seen);
    await sleep(500);
    backupSeconds.push(await readLastBackupSeconds(port));
  }
  const after = { at: performance.now(), usage: usageOf(agent.pid), server: usageOf(server.pid) };
  assert.ok(before.usage && after.usage && before.server && after.server, "cannot read the processes' usage");
  await purgeStream(nc, "JOBS");
  const purgedAt = performance.now();
  if (auditEvents) await agent.says("alarm", /purged/);
  const alarmSeconds = (performance.now() - purgedAt) / 1_000;
  stop.abort();

  return {
    "audit events": auditEvents,
    "requests/s": Math.round(await load),
    "median backup, s": Number(median(backupSeconds).toFixed(2)),
    "% of a core": Math.round((100_000 * (after.usage.cpu - before.usage.cpu)) / (after.at - before.at)),
    "server, % of a core": Math.round((100_000 * (after.server.cpu - before.server.cpu)) / (after.at - before.at)),
    "peak MiB": Math.round(after.usage.peak / 2 ** 20),
    "slow consumers": readFileSync(server.logPath, "utf8").split("Slow Consumer").length - 1,
    "problems logged": agent.lines.filter(({ type }) => ["trouble", "backup-failed", "warning"].includes(type)).length,
    "alarm after, s": auditEvents ? Number(alarmSeconds.toFixed(1)) : undefined,
  };
}

buildIfStale();
console.table([await measureAgent(false), await measureAgent(true)]);
