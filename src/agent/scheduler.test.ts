import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../../test/support/eventually.ts";
import { startHooks } from "../../test/support/hook-server.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { TcpProxy } from "../../test/support/tcp-proxy.ts";
import { type Watch, watchedStore } from "../../test/support/watched-store.ts";
import { RelightError } from "../errors.ts";
import { unfinishedDrills } from "../maintenance/overview/drill-attempts.ts";
import { streamsWithoutBackup } from "../maintenance/overview/new-streams.ts";
import { readRecordedPolicy } from "../maintenance/retention/recorded-policy.ts";
import { listReports, writeReport } from "../repository/reports/reports.ts";
import { readTargets, type Targets } from "../repository/reports/targets.ts";
import { systemClock } from "../system/clock.ts";
import { AgentAccounts } from "./agent-accounts.ts";
import { Backups } from "./backups.ts";
import { readSettings } from "./configuration/settings.ts";
import type { JobContext } from "./job-context.ts";
import { Jobs } from "./jobs.ts";
import { RepositoryView } from "./repository-view.ts";
import { Scheduler } from "./scheduler.ts";
import { ServerProbe } from "./server-probe.ts";

async function startStory(): Promise<RepositoryStory> {
  const story = await RepositoryStory.start("2.15");
  await createStream(story.server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
  await story.publish("ORDERS", 5);
  return story;
}

/** A scheduler in this process, so that a test can disturb its store. */
async function prepareScheduler(
  story: RepositoryStory,
  more: string,
  watch: Watch = (_, work) => work(),
  url = story.server.server.url,
) {
  const text = `server: ${url}\nrepository: /b\n${more.includes("drill:") ? "" : "drill: {every: never}"}\n${more}`;
  const settings = readSettings(text, "/relight.yaml");
  const repository = await story.open(watchedStore(story.store, watch));
  const log: string[] = [];
  const end = new AbortController();
  const context: JobContext = {
    signal: end.signal,
    clock: systemClock,
    origin: { installation: "test", host: "here", page: "http://127.0.0.1/" },
    settings,
    repository,
    view: new RepositoryView(repository),
    tool: "test",
    onDone: () => {},
    confirmSite: async () => {},
    confirm: async () => {},
    openRepository: async () => repository,
    accounts: new AgentAccounts(settings),
    report: (kind, said) => log.push(`${kind}: ${said}`),
  };
  const scheduler = new Scheduler(context);
  let running: Promise<void> | undefined;
  return {
    context,
    scheduler,
    log,
    /** Starts the scheduler if needed, and waits for a line of its log. */
    async runUntil(line: RegExp): Promise<void> {
      running ??= scheduler.run();
      await eventually(() => assert.match(log.join("\n"), line));
    },
    async [Symbol.asyncDispose](): Promise<void> {
      end.abort();
      await running;
      await context.accounts[Symbol.asyncDispose]();
    },
  };
}

describe("a scheduler of the agent", { concurrency: true }, () => {
  it("backs up when somebody asks, long before the next backup is due", async () => {
    await using story = await startStory();
    await using prepared = await prepareScheduler(story, "rpo: 1d");
    await prepared.runUntil(/^backup: /m);
    const { scheduler } = prepared;
    await eventually(() => assert.equal(scheduler.backups.isRunning, false));
    assert.ok(Date.parse(scheduler.backups.nextAt ?? "") > Date.now() + 3_600_000);
    await story.publish("ORDERS", 2);
    scheduler.backUpNow();
    await eventually(() => assert.equal(scheduler.backups.isRunning, false));
    // A job's end only outdates the view, which its readers refresh.
    await prepared.context.view.refresh();
    assert.deepEqual([scheduler.backups.last?.ok, prepared.context.view.facts.streams[0]?.messages], [true, 7]);
  });

  it("notices that its server is frozen, and backs up as soon as it is back", async () => {
    await using story = await startStory();
    const targetPort = Number(new URL(story.server.server.url).port);
    await using proxy = await TcpProxy.start({ targetPort });
    await using prepared = await prepareScheduler(story, "rpo: 1d\naudit_events: false", undefined, proxy.url);
    const { view, accounts, signal } = prepared.context;
    await prepared.runUntil(/^backup: /m);
    await eventually(() => assert.equal(prepared.scheduler.backups.isRunning, false));
    proxy.stall();
    await story.publish("ORDERS", 2);
    const frozen = accounts.connected().map(({ session }) => session.api.connection);
    const twoServers = readSettings(`server: ${proxy.url},${story.server.server.url}\nrepository: /b`, "/r.yaml");
    await using ofTwo = new ServerProbe(twoServers, () => frozen);
    await eventually(async () => assert.equal((await ofTwo.probe(signal)).kind, "answered"));
    await eventually(() => assert.match(view.facts.outage?.cause ?? "", /timed out/));
    proxy.resume();
    await eventually(() => assert.deepEqual([view.facts.outage, view.facts.streams[0]?.messages], [undefined, 7]));
  });

  it("AL-4: backs up the other streams after a purge, and so finds an emptied bucket", async () => {
    await using story = await startStory();
    await using hooks = await startHooks();
    const { nc } = story.server;
    await createStream(nc, { name: "KV_CONF", subjects: ["$KV.CONF.>"], max_msgs_per_subject: 1 });
    for (let key = 0; key < 20; key++) await nc.request(`$KV.CONF.${key}`, "value");
    await using prepared = await prepareScheduler(story, `rpo: 1d\nalarms: {webhook: "${hooks.url}"}`);
    await prepared.runUntil(/^backup: /m);
    // Relight's own requests raise no alarm, so these come from another client.
    await using application = await connect({ servers: story.server.server.url });
    for (const request of ["PURGE.KV_CONF", "PURGE.ORDERS"]) await application.request(`$JS.API.STREAM.${request}`);
    // The next scheduled backup is hours away.
    await eventually(() => assert.match(hooks.calls.map(({ body }) => body).join(), /\$G\/KV_CONF/));
  });

  it("repeats a requested backup that has waited for the cluster", async (test) => {
    await using story = await startStory();
    await using prepared = await prepareScheduler(story, "rpo: 1d");
    await prepared.runUntil(/^backup: /m);
    const { scheduler, context } = prepared;
    await eventually(() => assert.equal(scheduler.backups.isRunning, false));
    await story.publish("ORDERS", 2);
    const probe = context.accounts.probe.bind(context.accounts);
    const lagging: typeof probe = async (...args) => ({ ...(await probe(...args)), obstacles: ["ORDERS is lagging"] });
    const { mock } = test.mock.method(context.accounts, "probe", lagging, { times: 1 });
    scheduler.backUpNow();
    await eventually(() => assert.equal(scheduler.backups.isRunning, false));
    assert.equal(mock.callCount(), 1);
    await context.view.refresh();
    assert.deepEqual([scheduler.backups.last?.ok, context.view.facts.streams[0]?.messages], [true, 7]);
  });

  it("RT-34: records stream rules and locks out earlier releases before its first backup", async () => {
    await using story = await startStory();
    const written: string[] = [];
    const targets = "targets: { ORDERS: { retention: { keep_yearly: 7 } } }";
    await using prepared = await prepareScheduler(story, targets, ({ name, kind }, work) => {
      if (kind === "put") written.push(name);
      return work();
    });
    await prepared.runUntil(/^backup: /m);
    assert.deepEqual((await readRecordedPolicy(story.repository))?.perStream, [{ match: "ORDERS", yearly: 7 }]);
    assert.match(written.join(" "), /^snapshots\/99991231\S+ reports\/\S+-retention-policy /);
  });

  it("stores the account's name before its first backup, for an agent that takes over", async () => {
    await using story = await startStory();
    let accountsAtFirstBackup: Targets["accounts"] | undefined;
    await using prepared = await prepareScheduler(story, "", async ({ name, kind }, work) => {
      const isBackupData = kind === "put" && name.startsWith("packs/");
      if (isBackupData) accountsAtFirstBackup ??= (await readTargets(story.repository))?.accounts;
      return await work();
    });
    await prepared.runUntil(/^backup: /m);
    assert.deepEqual(accountsAtFirstBackup, [{ label: story.server.server.url, name: "$G" }]);
  });

  it("raises an alarm while the store hangs", async () => {
    await using story = await startStory();
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    let hangs = false;
    await using scheduler = await prepareScheduler(story, "rpo: 10s", (_, work) =>
      hangs ? released.then(work) : work(),
    );
    await scheduler.runUntil(/retention: /);
    // On a slow machine the first backup is late, and an alarm that lasts is not logged again.
    const count = (kind: string): number => scheduler.log.filter((line) => line.startsWith(`${kind}: `)).length;
    await eventually(() => assert.equal(count("alarm"), count("alarm-ended")));
    hangs = true;
    await scheduler.runUntil(/alarm: .* been backed up.* Cause: .* did not respond/).finally(release);
  });

  it("raises an alarm if it could never read the repository", async () => {
    await using story = await startStory();
    await using scheduler = await prepareScheduler(story, "rpo: 10s", async ({ name }, work) => {
      if (name.startsWith("snapshots/")) throw new RelightError("STORE_DENIED", "denied");
      return await work();
    });
    await scheduler.runUntil(/alarm: backups have stopped .*: denied/);
  });

  it("backs up despite a damaged report, and verifies although retention fails", async () => {
    await using story = await startStory();
    const damaged = await writeReport(story.repository, "alarms", { lasting: [], ended: [] });
    await story.store.delete(damaged.name);
    await story.store.put(damaged.name, Buffer.alloc(300, 7));
    await using scheduler = await prepareScheduler(story, "", async ({ kind, name }, work) => {
      if (kind === "put" && name.endsWith("-retention")) throw new RelightError("STORE_DENIED", "denied");
      return await work();
    });
    await scheduler.runUntil(/backup: backed up.*retention failed.*verification: verified/s);
    scheduler.context.view.outdate();
    assert.ok(scheduler.context.view.isRead, "/readyz would fail after each job");
  });

  it("RP-72 backs up although no report can be written, and says what that costs", async () => {
    await using story = await startStory();
    await using scheduler = await prepareScheduler(story, "rpo: 10s", async ({ kind, name }, work) => {
      if (kind === "put" && name.startsWith("reports/")) throw new RelightError("STORE_DENIED", "denied");
      return await work();
    });
    await scheduler.runUntil(/backup: backed up/);
    await scheduler.runUntil(/alarm: the agent cannot detect overdue backups.*Cause: denied/s);
  });

  it("records a drill before it begins, and keeps it within its space", async () => {
    await using story = await startStory();
    await story.server.fill("HUGE", 1);
    const written: string[] = [];
    await using scheduler = await prepareScheduler(story, "drill: {space: 1MiB}", ({ kind, name }, work) => {
      if (kind === "put") written.push(...(name.match(/drill-\w+$/) ?? []));
      return work();
    });
    await scheduler.runUntil(/drill passed: restored 1 stream.*drill failed: .*\$G\/HUGE.* 1.00 MiB/s);
    assert.deepEqual(written, ["drill-attempts", "drill-restore"]);
    await scheduler.context.view.refresh({ force: true });
    assert.equal(unfinishedDrills(scheduler.context.view.facts).size, 0);
  });

  it("does not report the successful drill of an excluded stream as unfinished", async () => {
    await using story = await startStory();
    {
      await using first = await prepareScheduler(story, "drill: {every: 1d}");
      await first.runUntil(/drill passed/);
    }
    await createStream(story.server.nc, { name: "EVENTS", subjects: ["EVENTS.>"] });
    // The first restart records the exclusion, and the second one starts with it.
    for (let restart = 0; restart < 2; restart++) {
      await story.publish("EVENTS", 1);
      await using restarted = await prepareScheduler(story, "exclude: [ORDERS]");
      restarted.scheduler.backUpNow();
      await restarted.runUntil(/^backup: /m);
      assert.doesNotMatch(restarted.log.join("\n"), /did not finish/);
    }
  });

  it("delivers an alarm that the last scheduler could not deliver", async () => {
    await using story = await startStory();
    await using hooks = await startHooks();
    await story.backUp();
    await story.server.session.api.deleteStream("ORDERS");
    await story.backUp();
    hooks.status = 500;
    {
      await using first = await prepareScheduler(story, `alarms: {webhook: ${hooks.url}/wrong}`);
      await first.runUntil(/HTTP 500/);
      await eventually(async () => assert.ok((await listReports(story.repository, "alarms")).length > 0));
    }
    hooks.status = 200;
    await using second = await prepareScheduler(story, `alarms: {webhook: ${hooks.url}/right}`);
    await second.runUntil(/^/);
    await eventually(() => assert.match(hooks.calls[0]?.body ?? "", /vanished/));
  });

  it("knows a stream whose first backup has not finished", async () => {
    await using story = await startStory();
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    await using scheduler = await prepareScheduler(story, "", ({ kind, name }, work) =>
      kind === "put" && name.startsWith("packs/") ? released.then(work) : work(),
    );
    await scheduler.runUntil(/^/);
    const other = new RepositoryView(story.repository);
    const waiting = (count: number): Promise<void> =>
      eventually(async () => {
        await other.refresh({ force: true });
        assert.equal(streamsWithoutBackup(other.facts).length, count);
      }, 200);
    await waiting(1).finally(release);
    await waiting(0);
  });

  it("calls no heartbeat after a run that backed up nothing, or found a stream gone", async () => {
    await using story = await startStory();
    await using hooks = await startHooks();
    const beatsAfter = async (more: string): Promise<number> => {
      await using scheduler = await prepareScheduler(story, `heartbeat: ${hooks.url}\n${more}`);
      await new Backups(scheduler.context, () => {}).run(scheduler.context.accounts.all);
      return hooks.calls.length;
    };
    assert.equal(await beatsAfter("include: ODRERS"), 0);
    assert.equal(await beatsAfter(""), 1);
    await createStream(story.server.nc, { name: "OTHER" });
    await story.server.session.api.deleteStream("ORDERS");
    assert.equal(await beatsAfter(""), 1);
  });
});

describe("the jobs of an agent", () => {
  it("does not repeat a job that ended while the repository was read", async () => {
    await using story = await startStory();
    await using agent = await prepareScheduler(story, "");
    const jobs = new Jobs(agent.context);
    let runs = 0;
    const copy = async (): Promise<void> => {
      jobs.begin({ job: "copy", signal: agent.context.signal }, async () => ++runs > 0);
      await jobs.settled();
    };
    await Promise.all([jobs.readWhatIsDue(), copy()]);
    await copy();
    assert.equal(runs, 1);

    await jobs.readWhatIsDue();
    await copy();
    assert.equal(runs, 2);
  });
});
