import assert from "node:assert/strict";
import { after, afterEach, before, describe, it } from "node:test";
import type { Browser, Locator, Page } from "playwright-core";
import { RawBucket } from "../../../test/support/bucket-clients.ts";
import { eventually, waitTimeoutMs } from "../../../test/support/eventually.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { openBrowser } from "../../../test/support/page/open-browser.ts";
import { usersFile } from "../../../test/support/page/sign-in.ts";
import { noServers, PageClient } from "../../../test/support/page-client.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, createStream, purgeStream } from "../../../test/support/stream-setup.ts";
import { UndoScene } from "../../../test/support/undo-scene.ts";
import { RepositoryView } from "../../agent/repository-view.ts";
import { readReleases } from "../../repository/snapshots/releases.ts";
import { readUsers } from "../server/access/passwords.ts";
import { WatchedFiles } from "../server/access/watched-files.ts";
import type { JobDocument, MessagesDocument, OverviewDocument, RestorePlanDocument } from "../server/api.ts";
import { servePage, WebPage } from "../server/web-page.ts";

describe("two signed-in users of one web UI", () => {
  const resources = new AsyncDisposableStack();
  const password = "correct horse";
  let story: RepositoryStory;
  let address: string;
  let alice: Page;
  let bob: Page;
  let api: PageClient;
  /** Runs before each connection of the web UI. */
  let onConnect = async (): Promise<void> => {};
  const faults: string[] = [];

  before(async () => {
    story = resources.use(await RepositoryStory.start("2.15", { encrypted: false }));
    const { repository, server } = story;
    process.env.XDG_STATE_HOME = server.path("state");
    const lines = await usersFile("alice", "bob");
    const parse = () => readUsers(lines, "users");
    const users = await WatchedFiles.open({ title: "the users", paths: [], read: async () => lines, parse });
    const access = { users, token: undefined, tls: undefined, proxy: undefined, allow: ["restore" as const] };
    const openAccount = () => onConnect().then(() => openTestSession(server.server.url));
    const servers = { ...noServers, openAccount };
    const web = resources.use(new WebPage({ repository, view: new RepositoryView(repository), access, servers }));
    ({ address } = resources.use(await servePage(web, { host: "127.0.0.1", port: 0 }, access)));
    const browser = resources.use(await openBrowser());
    [alice, bob] = await Promise.all([signIn(browser, "alice"), signIn(browser, "bob")]);
    api = await PageClient.signIn(address, { user: "alice", password });
  });
  after(() => resources.disposeAsync());
  afterEach(() => assert.deepEqual(faults.splice(0), []));

  async function signIn(browser: Browser, user: string): Promise<Page> {
    const page = await browser.newPage({ timezoneId: "Asia/Tokyo" });
    page.setDefaultTimeout(waitTimeoutMs);
    page.on("pageerror", (error) => faults.push(String(error)));
    await page.request.post(`${address}api/session`, { data: { user, password } });
    return page;
  }

  const button = (page: Page, name: string): Locator => page.getByRole("button", { name, exact: true });
  const open = (page: Page, stream: string, query = "") => page.goto(`${address}#/streams/%24G/${stream}${query}`);
  const confirm = async (page: Page, word: string, action = "Undo"): Promise<void> => {
    await page.getByLabel("to confirm").fill(word);
    await button(page, action).click();
  };
  const create = (name: string, config = {}) =>
    new UndoScene(name, story.server.session, story.repository).create(config);
  const count = async ({ name, session }: UndoScene) => (await session.api.streamInfo(name)).state.messages;
  const lose = async (scene: UndoScene, messages: number): Promise<void> => {
    await scene.publish(messages);
    await story.backUp();
    await purgeStream(scene.nc, scene.name);
    await story.backUp();
  };
  const plan = (body: object) => api.post<RestorePlanDocument>("/api/undo/plan", { account: "$G", ...body });
  const run = async (order: RestorePlanDocument): Promise<string> => {
    const { state, text } = await api.ended(await api.post<JobDocument>("/api/restore", order));
    assert.equal(state, "done", text);
    return text;
  };

  it("accept only the losses that they were shown", async () => {
    const scene = await create("ACCEPT");
    await lose(scene, 50);
    await open(alice, "ACCEPT");
    await button(alice, "Accept the loss").click();
    await alice.getByText("1 loss will be accepted").waitFor();
    await lose(scene, 20);
    await confirm(alice, "ACCEPT", "Accept and clear the alarm");
    await alice.getByText("Nothing was released").waitFor();
    assert.deepEqual(await readReleases(story.repository), []);

    await button(alice, "Create a new plan").click();
    await alice.getByText("2 losses will be accepted").waitFor();
    assert.match(await alice.getByLabel("Losses to accept").innerText(), /20 messages[\s\S]*50 messages/);
    await confirm(alice, "ACCEPT", "Accept and clear the alarm");
    await alice.getByText("Data loss accepted").waitFor();
    assert.equal((await readReleases(story.repository)).length, 1);
  });

  it("keep their own plans, see each other's job, and undo a loss only once", async () => {
    const scene = await create("SHARED");
    await lose(scene, 30);
    for (const page of [alice, bob]) {
      await open(page, "SHARED", "?undo=last");
      await page.getByLabel("to confirm").waitFor();
    }
    assert.doesNotMatch(await alice.locator(".plan").innerText(), /UTC/);
    await plan({ stream: "SHARED" });
    await scene.publish(5);
    await story.backUp();

    // The first connection checks the plan, and the second is that of the job.
    const gate = Promise.withResolvers<void>();
    let connections = 0;
    onConnect = async () => (++connections === 2 ? gate.promise : undefined);
    try {
      await confirm(alice, "SHARED");
      await bob.getByText(/Running: Undo data loss in SHARED\. Started by alice/).waitFor();
      // Race: Bob's event can arrive before Alice's response, which opens the job on her page.
      await alice.waitForURL(/job=/);
      await alice.goto(`${address}#/backups`);
      await alice.reload();
      await alice.getByRole("link", { name: "Show progress" }).click();
    } finally {
      gate.resolve();
    }
    await alice.locator(".job .note.safe").waitFor();
    await bob.locator(".running-job").waitFor({ state: "detached" });
    await confirm(bob, "SHARED");
    await button(bob, "Create a new plan").click();
    await bob.getByText("This undo is not possible").waitFor();
    assert.equal(await count(scene), 35);
  });

  it("see the new plan first if the stream loses more", async () => {
    const scene = await create("MORE");
    await scene.publish(40);
    await story.backUp();
    await purgeStream(scene.nc, "MORE", { seq: 11 });
    await open(bob, "MORE", "?undo=last");
    await bob.getByLabel("to confirm").waitFor();
    await purgeStream(scene.nc, "MORE", { seq: 26 });
    await confirm(bob, "MORE");
    await bob.getByText("25 messages would be restored instead of 10").waitFor();
    assert.equal(await count(scene), 15);
    await button(bob, "Create a new plan").click();
    await confirm(bob, "MORE");
    await bob.locator(".job .note.safe").waitFor();
    assert.equal(await count(scene), 40);

    await lose(scene, 3);
    const first = await plan({ stream: "MORE" });
    await lose(scene, 2);
    await api.post("/api/restore", first, 409);
  });

  it("cannot confirm the undo of an incident whose stream has lost more", async () => {
    const scenes = [await create("ONE"), await create("TWO"), await create("THREE")] as const;
    for (const scene of scenes) await scene.publish(4);
    await story.backUp();
    for (const scene of scenes) await scene.createAgain();
    await story.backUp();
    const { alarms } = await eventually(async () => {
      const overview = await api.get<OverviewDocument>("/api/overview");
      assert.ok(overview.alarms.some(({ stream, incident }) => stream === "ONE" && incident));
      return overview;
    });
    const request = { incident: alarms.find(({ stream }) => stream === "ONE")?.incident };
    const first = await plan(request);
    await lose(scenes[0], 2);
    await api.post("/api/restore", first, 409);
    const second = await plan(request);
    await scenes[1].publish(1);
    await story.backUp();
    await run(second);
    assert.deepEqual(await Promise.all(scenes.map(count)), [6, 5, 4]);
  });

  it("keep an open form when its loss joins an incident, and learn when the loss is closed", async () => {
    const [first, second] = [await create("FIRST"), await create("JOINS")];
    for (const scene of [first, second]) await scene.publish(4);
    await story.backUp();
    await first.createAgain();
    await story.backUp();
    await alice.goto(`${address}#/`);
    const row = alice.locator(".problems tbody", { hasText: "FIRST" });
    await row.getByRole("button", { name: "Details" }).click();
    await alice.reload();
    await row.getByText("Undo restores the missing messages").waitFor();
    await row.getByRole("button", { name: "Accept the loss" }).click();
    await alice.getByLabel("Type FIRST to confirm").waitFor();

    await second.createAgain();
    await story.backUp();
    await alice.getByText("This loss is now part of an incident with 2 streams").waitFor();
    await alice.getByText("2 losses will be accepted").waitFor();
    await bob.goto(alice.url());
    await confirm(bob, "2 streams", "Accept and clear the alarm");
    await alice.getByText("The loss that you selected is no longer open").waitFor();
    await button(alice, "Dismiss").click();
    await alice.waitForURL(`${address}#/`);
  });

  it("can confirm a plan while applications keep working", async () => {
    const limited = await create("LIMITED", { max_msgs: 40 });
    const queue = await create("QUEUE", { retention: "workqueue" });
    await createConsumer(queue.nc, "QUEUE", { durable_name: "worker", ack_policy: "explicit" });
    for (const scene of [limited, queue]) await scene.publish(40);
    await story.backUp();
    for (const { nc, name } of [limited, queue]) await purgeStream(nc, name, { seq: 21 });
    await story.backUp();
    const plans = [await plan({ stream: "LIMITED" }), await plan({ stream: "QUEUE" })];
    for (const scene of [limited, queue]) await scene.publish(5);
    await queue.consume("worker", 7);
    await story.backUp();
    for (const order of plans) await run(order);
    assert.deepEqual([await count(limited), await count(queue)], [40, 38]);
  });

  it("revert only the keys that were in the plan", async () => {
    const bucket = await RawBucket.create(story.server.nc, "B");
    await bucket.put("old", "good");
    await story.backUp();
    const to = await story.moment();
    await bucket.put("old", "BAD");
    const order = await plan({ stream: "KV_B", to });
    await bucket.put("new", "unseen");
    assert.match(await run(order), /^Wrote 1 key.*1 reverted\.[\s\S]*were not reverted/);
  });

  it("keep the wizard's step and choices after Reload and Back", async () => {
    await createStream(story.server.nc, { name: "WIZARD", subjects: ["WIZARD.>"] });
    await story.publish("WIZARD", 3);
    await story.backUp();
    await open(alice, "WIZARD", "?restore=new");
    await button(alice, "Next").click();
    await alice.getByLabel("Name of the copy").fill("SECOND");
    await button(alice, "Show the plan").click();
    await alice.getByText("Create SECOND").waitFor();
    await alice.reload();
    await alice.getByText("Create SECOND").waitFor();
    await alice.goBack();
    assert.equal(await alice.getByLabel("Name of the copy").inputValue(), "SECOND");
    await alice.getByLabel("Replace the existing stream").check();
    await alice.reload();
    assert.ok(await alice.getByLabel("Replace the existing stream").isChecked());
    await alice.goBack();
    await button(alice, "Next").waitFor();
    await assert.rejects(story.server.session.api.streamInfo("SECOND"));
  });

  it("keep the mode and the plan of a restore of multiple streams after Reload", async () => {
    await alice.goto(`${address}#/restore`);
    for (const name of ["WIZARD", "MORE"]) await alice.getByRole("checkbox", { name }).check();
    await alice.getByLabel("Replace the existing streams").check();
    await button(alice, "Show the plan for 2 streams").click();
    const command = alice.locator(".plan .command", { hasText: /MORE.*WIZARD.*replace/ });
    await command.waitFor();
    await alice.getByLabel("to confirm").fill("2 streams");
    await alice.reload();
    await command.waitFor();
    assert.equal(await alice.getByLabel("to confirm").inputValue(), "");
    await alice.getByLabel("Merge into the existing streams").check();
    await alice.locator(".plan").waitFor({ state: "detached" });
  });

  it("read the warning above the messages in their own time zone", async () => {
    const scene = await create("ZONE");
    await scene.publish(1);
    await story.backUp();
    const at = await story.moment();
    const { warnings } = await api.get<MessagesDocument>(`/api/streams/%24G/ZONE/messages?at=${at}`);
    const [, day, clock] = /(\S+) (\S+) UTC/.exec(warnings.join()) ?? [];
    const inTokyo = new Date(`${day}T${clock}Z`).toLocaleTimeString("en-GB", { timeZone: "Asia/Tokyo" });
    await open(alice, "ZONE", `?at=${at}`);
    const warning = await alice.getByText("Approximate result").innerText();
    assert.ok(warning.includes(inTokyo), `${warning} should name ${inTokyo}`);
    assert.doesNotMatch(warning, /UTC/);
  });

  it("can close a job that the server no longer knows", async () => {
    await bob.goto(`${address}#/?job=0123456789ab`);
    await bob.getByRole("heading", { name: "outcome unknown" }).waitFor();
    await button(bob, "Close").click();
    await bob.locator(".job").waitFor({ state: "detached" });
  });
});
