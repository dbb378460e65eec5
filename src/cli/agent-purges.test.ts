import assert from "node:assert/strict";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { fillStream } from "../../test/support/fill.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { runRelight, startRelight } from "../../test/support/relight-process.ts";
import { createConsumer, createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { readAuditEvents } from "../repository/reports/audit-events.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

const config = `accounts { APP { jetstream: on, users: [
  { user: deploy, password: p }, { user: backup, password: p }
  { user: limited, password: p, permissions: { publish: { deny: "$SYS.REQ.ACCOUNT.>" } } }
  { user: deaf, password: p, permissions: { subscribe: "_INBOX.>" } } ] } }
  authorization { timeout: 60 }`;
const subjects = Array.from({ length: 31 }, (_, index) => `JOBS.${index}`);

/** A server with a backed-up work queue of 3,100 jobs. */
async function startQueue(user = "backup", jetstream?: string) {
  const stack = new AsyncDisposableStack();
  const server = stack.use(await LocalServer.start({ version: "2.15", config, jetstream }));
  const nc = stack.use(await connect({ servers: server.url, user: "deploy", pass: "p" }));
  const { directory, url } = server;
  const repository = await Repository.init(new DiskStore(`${directory}/repository`), undefined);
  await createStream(nc, { name: "JOBS", subjects: ["JOBS.>"], retention: "workqueue" });
  await createConsumer(nc, "JOBS", { durable_name: "worker" });
  await fillStream(nc, "JOBS", { messages: 3_100, size: 20, kind: "random", subjects });
  const flags = ["-r", `${directory}/repository`, "--server", url, "--user", user, "--password", "p"];
  const settings = [`server: ${url}`, `user: ${user}`, "password: p", "repository: repository", "listen: 0"];
  const file = `${directory}/agent.yaml`;
  return {
    nc,
    repository,
    relight: (...args: string[]) => runRelight(directory, [...args, "--agent-config", file]),
    run: (...args: string[]) => runRelight(directory, [...args, ...flags]),
    follow: (...args: string[]) => startRelight(directory, ["backup", "--follow", ...args, ...flags]),
    startAgent: (...more: string[]) =>
      stack.use(new AgentProcess(directory, file, [...settings, "drill: false", ...more])),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

const countJobs = async (nc: NatsConnection): Promise<number> =>
  (await jsRequest<{ state: { messages: number } }>(nc, "STREAM.INFO.JOBS")).state.messages;

it("a purged work queue raises an alarm with the user and the count, fails status, and can be undone", async () => {
  await using queue = await startQueue();
  const agent = queue.startAgent();
  await agent.says("backup");
  await purgeStream(queue.nc, "JOBS");
  const alarm = await agent.says("alarm");
  assert.match(alarm.text, /APP\/JOBS was purged at .* by user "deploy": 3,100 messages removed/);
  assert.match(alarm.hint ?? "", /relight undo APP\/JOBS/);
  assert.notEqual((await queue.relight("status")).code, 0);
  const undo = await queue.relight("undo", "APP/JOBS", "--yes");
  assert.equal(undo.code, 0, undo.stdout + undo.stderr);
  assert.equal(await countJobs(queue.nc), 3_100);
  await agent.stop();
  // The undo replaces the stream, which is no deletion to record.
  assert.equal((await readAuditEvents(queue.repository)).length, 1);
});

it(
  "a restarted agent listens before its next backup, and a slow loop over subjects is undone whole",
  widens,
  async () => {
    await using queue = await startQueue();
    const first = queue.startAgent();
    await first.says("backup");
    await first.stop();
    const agent = queue.startAgent();
    await agent.says("working");
    await sleep(3_000);
    for (const filter of subjects) {
      await purgeStream(queue.nc, "JOBS", { filter });
      await sleep(150);
    }
    await agent.says("alarm");
    await eventually(() => assert.equal(agent.lines.filter(({ type }) => type === "backup").length, 2));
    const undo = await queue.relight("undo", "APP/JOBS", "--yes");
    assert.equal(undo.code, 0, undo.stdout + undo.stderr);
    assert.equal(await countJobs(queue.nc), 3_100, undo.stdout);
  },
);

it("a follower reports a purge, unless audit events are turned off", widens, async () => {
  for (const flags of [[], ["--no-audit-events"]]) {
    await using queue = await startQueue();
    const follower = queue.follow(...flags);
    let output = "";
    follower.child.stdout?.on("data", (text: string) => (output += text));
    follower.child.stderr?.on("data", (text: string) => (output += text));
    try {
      await eventually(() => assert.match(output, /JOBS is polled/));
      await purgeStream(queue.nc, "JOBS");
      if (flags.length === 0) await eventually(() => assert.match(output, /purged at .* by user "deploy"/));
    } finally {
      follower.child.kill("SIGTERM");
    }
    assert.equal((await follower.ended).code, 0);
    assert.equal((await readAuditEvents(queue.repository)).length, flags.length === 0 ? 1 : 0);
  }
});

it("where leaf nodes cannot be ruled out, only the configuration file turns purge detection on", async () => {
  await using queue = await startQueue("limited", "domain: hub");
  const forced = queue.startAgent("audit_events: true");
  await forced.says("backup");
  await purgeStream(queue.nc, "JOBS");
  await forced.says("alarm", /purged at/);
  for (const { stdout } of [await queue.relight("check"), await queue.relight("agent", "--check")])
    assert.match(stdout, /purge detection is on: audit_events is true.*max_payload/s);
  await forced.stop();

  const off = /purge detection is off.*set up for leaf nodes/;
  const follower = queue.follow();
  let output = "";
  follower.child.stderr?.on("data", (text: string) => (output += text));
  await eventually(() => assert.match(output, off)).finally(() => follower.child.kill("SIGTERM"));
  await follower.ended;
  const agent = queue.startAgent();
  await agent.says("warning", off);
  await agent.stop();
  assert.match((await queue.relight("check")).stdout, off);
});

it("without the permission, backups continue, and the checks say what to grant", widens, async () => {
  await using queue = await startQueue("deaf");
  const agent = queue.startAgent();
  await agent.says("backup");
  await agent.stop();
  const problems = agent.lines.filter(({ type, text }) => type === "trouble" || /purges/.test(text));
  assert.deepEqual(
    problems.map(({ type }) => type),
    ["warning"],
  );
  const grant = /Allow the backup user to subscribe to "\$JS\.EVENT\.ADVISORY\.API"/;
  for (const { code, stdout } of [await queue.run("check"), await queue.relight("agent", "--check")]) {
    assert.equal(code, 0, stdout);
    assert.match(stdout, grant);
  }

  const silent = queue.startAgent("audit_events: false");
  await silent.says("working");
  assert.doesNotMatch((await silent.stop()).stdout + (await queue.relight("agent", "--check")).stdout, grant);
});
