import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { type Outgoing, publishAll, publishOne } from "../../test/support/publish.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { addStream } from "../../test/support/site/fill-site.ts";
import { TestSite } from "../../test/support/site/test-site.ts";
import { createConsumer, createStream, purgeStream } from "../../test/support/stream-setup.ts";

const backlog = 3_000;
const jobsPerSecond = 20;
const rpoSeconds = 5;

/** A queue with a backlog, a publisher, and a worker that is too slow. */
class BusyQueue {
  readonly sent = new Set<string>();
  readonly done = new Set<string>();
  readonly name: string;
  readonly #nc: NatsConnection;
  isPublishing = true;

  constructor(nc: NatsConnection, name: string) {
    this.#nc = nc;
    this.name = name;
  }

  async create(retention: string): Promise<void> {
    await createStream(this.#nc, { name: this.name, subjects: [`${this.name}.>`], retention });
    await createConsumer(this.#nc, this.name, { durable_name: "worker" });
    for (let job = 0; job < backlog; job++) this.sent.add(`${job}`);
    await publishAll(
      this.#nc,
      [...this.sent].map((job) => this.#message(job)),
    );
  }

  async publish(signal: AbortSignal): Promise<void> {
    for (let job = backlog; this.isPublishing && !signal.aborted; job++) {
      await publishOne(this.#nc, this.#message(`${job}`));
      this.sent.add(`${job}`);
      await sleep(1_000 / jobsPerSecond);
    }
  }

  async work(signal: AbortSignal): Promise<void> {
    const subject = `$JS.API.CONSUMER.MSG.NEXT.${this.name}.worker`;
    const request = '{"batch":1,"expires":500000000}';
    while (!signal.aborted) {
      const job = await this.#nc.request(subject, request, { timeout: 2_000, noMux: true }).catch(() => undefined);
      if (!job?.reply || this.isPublishing) await sleep(80);
      if (!job?.reply) continue;
      this.done.add(job.string());
      job.respond("");
    }
  }

  #message(job: string): Outgoing {
    return { subject: `${this.name}.a`, payload: Buffer.from(job) };
  }
}

it("the undo of a followed queue's purge restores its backlog, in every phase of the follower's polls", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { nc, directory, server, session } = story.server;
  const queues = ["INTEREST1", "INTEREST2", "INTEREST3", "WORK"].map((name) => new BusyQueue(nc, name));
  for (const queue of queues) await queue.create(queue.name === "WORK" ? "workqueue" : "interest");
  const stop = new AbortController();
  const publishing = Promise.all(queues.map((queue) => queue.publish(stop.signal)));
  const working = Promise.all(queues.map((queue) => queue.work(stop.signal)));
  try {
    const file = join(directory, "relight.yaml");
    const settings = [`server: ${server.url}`, "repository: repository", "listen: 0", "drill: false"];
    await using agent = new AgentProcess(directory, file, [...settings, `rpo: ${rpoSeconds}s`]);
    await agent.says("following");
    await sleep(2_000 * rpoSeconds);
    for (const { name } of queues) {
      await purgeStream(nc, name);
      await sleep(300);
    }
    await agent.says("alarm", /purged/);
    // Jobs that are published after the purge must survive the undo.
    await sleep(3_000);
    for (const queue of queues) queue.isPublishing = false;
    await publishing;
    for (const queue of queues) {
      const undo = await runRelight(directory, ["undo", queue.name, "--yes", "--agent-config", file]);
      assert.equal(undo.code, 0, undo.stdout + undo.stderr);
      await eventually(async () => assert.equal((await session.api.streamInfo(queue.name)).state.messages, 0));
      const lost = [...queue.sent].filter((job) => !queue.done.has(job)).length;
      assert.ok(lost <= rpoSeconds * jobsPerSecond, `${queue.name} lost ${lost} jobs\n${undo.stdout}`);
    }
  } finally {
    stop.abort();
    await Promise.allSettled([publishing, working]);
  }
});

it("the first alarm of a followed stream's purge or deletion names the client", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { nc, directory, server, session } = story.server;
  for (const name of ["PURGED", "DELETED"]) {
    await createStream(nc, { name, subjects: [`${name}.>`] });
    await story.publish(name, 100);
  }
  const settings = [`server: ${server.url}`, "repository: repository", "listen: 0", "drill: false"];
  settings.push("rpo: 59s", "backup: { every: 5m }");
  await using agent = new AgentProcess(directory, join(directory, "relight.yaml"), settings);
  await agent.says("following");
  await purgeStream(nc, "PURGED");
  assert.match((await agent.says("alarm", /PURGED/)).text, /by client "relight"/);
  await session.api.deleteStream("DELETED");
  assert.match((await agent.says("alarm", /DELETED/)).text, /by client "relight"/);
});

it("an agent for all accounts detects a purge after a restart, in the right account only", async () => {
  await using site = await TestSite.start({ version: "2.15", accounts: ["SHOP", "BILLING"] });
  for (const path of ["SHOP/JOBS", "BILLING/JOBS"] as const) await addStream(site, path, 30);
  await runRelight(site.directory, ["init", "-r", join(site.directory, "repository"), "--no-encryption"]);
  const file = join(site.directory, "relight.yaml");
  const settings = [`server: ${site.url}`, "system_creds: sys.creds", "all_accounts: true", "signing_keys: nkeys"];
  settings.push("repository: repository", "listen: 0", "drill: false");
  await using first = new AgentProcess(site.directory, file, settings);
  await first.says("backup");
  await first.stop();
  await using agent = new AgentProcess(site.directory, file, settings);
  await agent.says("settings", /^discovered accounts: /);
  await sleep(3_000);
  await purgeStream(await site.connect("SHOP"), "JOBS");
  await agent.says("alarm", /SHOP\/JOBS was purged .* 30 messages/);
  assert.equal(agent.lines.filter(({ type }) => type === "alarm").length, 1);
});
