import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { headers, RequestError } from "@nats-io/nats-core";
import { freePorts } from "../../src/drill/servers/free-ports.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { exampleUser } from "../support/documented-permissions.ts";
import { eventually } from "../support/eventually.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { createConsumer, purgeStream } from "../support/stream-setup.ts";
import { widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

const undo = (stream: string): readonly string[] => ["undo", stream, "--yes"];

async function purge(stage: UndoStage, stream: string, config: object = {}): Promise<void> {
  await stage.create(stream, config);
  await stage.publish(`${stream}.old`, "old", 20);
  await stage.expect(0, "backup", stream);
  await purgeStream(stage.nc, stream);
}

/** Publishes without waiting while a command runs, and at least once while the stream is deleted. */
async function whilePublishing(
  stage: UndoStage,
  stream: string,
  command: Promise<string>,
  textOf = (number: number): string => `new-${number}`,
): Promise<{ said: string; sent: string[] }> {
  const sent: string[] = [];
  const publish = (): void => {
    sent.push(textOf(sent.length));
    stage.nc.publish(`${stream}.live`, sent.at(-1));
  };
  const deletions = stage.nc.subscribe(`$JS.EVENT.ADVISORY.STREAM.DELETED.${stream}`, { callback: publish });
  const timer = setInterval(publish, 5);
  const said = await command.finally(() => clearInterval(timer));
  deletions.unsubscribe();
  await stage.nc.flush();
  return { said, sent };
}

async function assertStoredOnce(stage: UndoStage, stream: string, sent: readonly string[]): Promise<void> {
  // The acknowledgement comes after all earlier publishes are stored.
  await stage.publish(`${stream}.old`, "old", 1);
  const stored = (await stage.texts(stream)).filter((text) => !text.startsWith("old"));
  assert.deepEqual(stored.sort(), sent.toSorted());
}

function subscribe(stage: UndoStage, subject: string): string[] {
  const received: string[] = [];
  stage.nc.subscribe(subject, { callback: (_error, message) => void received.push(message.string()) });
  return received;
}

describe("publishes during a swap", () => {
  let stage: UndoStage;
  const manual = exampleUser("restore");
  const user = (name: string, subscribe: readonly string[]) => ({
    user: name,
    password: name,
    permissions: { publish: { allow: manual.publish }, subscribe: { allow: subscribe } },
  });
  const as = (name: string): readonly string[] => ["--user", name, "--password", name];
  before(async () => {
    const users = [{ user: "app", password: "app" }, user("restore", manual.subscribe), user("deaf", ["_INBOX.>"])];
    stage = await UndoStage.start({ version: "2.15", accounts: [{ name: "APP", users }], noAuthUser: "app" });
  });
  after(() => stage[Symbol.asyncDispose]());

  it("SW-07: are stored once by the manual's restore user, and no subscriber receives them again", async () => {
    await purge(stage, "ORDERS");
    const { config } = await stage.info("ORDERS");
    const received = subscribe(stage, "ORDERS.live");
    const fields = headers();
    fields.set("Tenant", "7");
    stage.nc.subscribe("$JS.EVENT.ADVISORY.STREAM.DELETED.ORDERS", {
      callback: () => stage.nc.publish("ORDERS.eu", "with-header", { headers: fields }),
    });
    const { said, sent } = await whilePublishing(stage, "ORDERS", stage.expect(0, ...undo("ORDERS"), ...as("restore")));
    await assertStoredOnce(stage, "ORDERS", [...sent, "with-header"]);
    assert.deepEqual(received, sent);
    assert.match((await stage.stored("ORDERS")).find(({ text }) => text === "with-header")?.headers ?? "", /Tenant: 7/);
    assert.deepEqual((await stage.info("ORDERS")).config, config);
    assert.match(said, /appended \d+ messages? published during the rebuild/);
    assert.doesNotMatch(said, /while the stream was blocked|twice/);
  });

  it("SW-07: are stored by a replacement too", async () => {
    await purge(stage, "REPLACED");
    stage.nc.subscribe("$JS.EVENT.ADVISORY.STREAM.DELETED.REPLACED", {
      callback: () => stage.nc.publish("REPLACED.live", "new"),
    });
    await stage.expect(0, "restore", "latest", "REPLACED", "--if-exists", "replace");
    await assertStoredOnce(stage, "REPLACED", ["new"]);
  });

  it("SW-07: are not lost if they are all equal", async () => {
    await purge(stage, "BEATS");
    const { said, sent } = await whilePublishing(stage, "BEATS", stage.expect(0, ...undo("BEATS")), () => "beat");
    await stage.publish("BEATS.old", "old", 1);
    const surplus = (await stage.texts("BEATS")).filter((text) => text === "beat").length - sent.length;
    // Without a quiet moment at an edge, as on a busy machine, equal messages cannot be told apart.
    assert.ok(surplus >= 0 && surplus < sent.length / 4, `${surplus} more than the ${sent.length} that were sent`);
    if (surplus > 1) assert.match(said, /A few may be duplicates/);
  });

  it("SW-07: do not overwrite a later value", async () => {
    await stage.create("VALUES", { max_msgs_per_subject: 1 });
    await stage.publish("VALUES.old", "old", 1);
    await stage.expect(0, "backup", "VALUES");
    const replace = stage.expect(0, "restore", "latest", "VALUES", "--if-exists", "replace");
    let isOpen = false;
    stage.nc.subscribe("$JS.EVENT.ADVISORY.STREAM.DELETED.VALUES", {
      callback: () => {
        for (const key of ["hot", "cold"]) stage.nc.publish(`VALUES.${key}`, `${key}-1`);
      },
    });
    stage.nc.subscribe("$JS.EVENT.ADVISORY.STREAM.UPDATED.VALUES", {
      callback: (_error, message) => {
        if (isOpen || !message.string().includes("VALUES")) return;
        void stage.info("VALUES").then(
          ({ config }) => {
            if (isOpen || !String(config.subjects).startsWith("VALUES.")) return;
            isOpen = true;
            stage.nc.publish("VALUES.hot", "hot-2");
          },
          () => {},
        );
      },
    });
    await replace;
    await eventually(async () => assert.deepEqual((await stage.texts("VALUES")).sort(), ["cold-1", "hot-2", "old-1"]));
  });

  it("SW-09: get a prompt error if their publisher waits, and are not stored then", async () => {
    await purge(stage, "ACKED");
    const answer = Promise.withResolvers<unknown>();
    stage.nc.subscribe("$JS.EVENT.ADVISORY.STREAM.DELETED.ACKED", {
      callback: () =>
        void stage.nc.request("ACKED.live", "new", { timeout: 60_000 }).then(answer.resolve, answer.resolve),
    });
    await stage.expect(0, ...undo("ACKED"));
    const error = await answer.promise;
    assert.ok(error instanceof RequestError && error.isNoResponders(), String(error));
    await assertStoredOnce(stage, "ACKED", []);
  });

  it("SW-09: reach only the service that a no_ack stream records, and only once", async () => {
    await stage.create("CALLS", { no_ack: true });
    stage.nc.publish("CALLS.old", "old");
    await eventually(async () => assert.equal((await stage.info("CALLS")).state.messages, 1));
    await stage.expect(0, "backup", "CALLS");
    await purgeStream(stage.nc, "CALLS");
    const calls = subscribe(stage, "CALLS.charge");
    stage.nc.subscribe("CALLS.charge", {
      callback: (_error, call) => void sleep(500).then(() => call.respond("done")),
    });
    const answer = Promise.withResolvers<string>();
    stage.nc.subscribe("$JS.EVENT.ADVISORY.STREAM.DELETED.CALLS", {
      callback: () =>
        void stage.nc
          .request("CALLS.charge", "new", { timeout: 60_000 })
          .then((reply) => answer.resolve(reply.string()), answer.reject),
    });
    await stage.expect(0, ...undo("CALLS"));
    assert.equal(await answer.promise, "done");
    assert.deepEqual([calls, await stage.texts("CALLS")], [["new"], ["old", "new"]]);
  });

  it("SW-07: reach the worker of a queue once", widens, async () => {
    await stage.create("JOBS", { retention: "workqueue" });
    await stage.expect(0, "backup", "JOBS");
    await createConsumer(stage.nc, "JOBS", {
      durable_name: "worker",
      deliver_subject: "jobs-out",
      ack_policy: "explicit",
    });
    await stage.expect(0, "backup", "JOBS");
    const done = subscribe(stage, "jobs-out");
    stage.nc.subscribe("jobs-out", { callback: (_error, job) => void job.respond("") });
    const replace = stage.expect(0, "restore", "latest", "JOBS", "--if-exists", "replace");
    const { sent } = await whilePublishing(stage, "JOBS", replace);
    await eventually(async () => assert.deepEqual(done.toSorted(), sent.toSorted()));
  });

  it("SW-08: are reported as unrecoverable if the stream rejects them", async () => {
    await purge(stage, "SMALL", { max_msg_size: 100 });
    stage.nc.subscribe("$JS.EVENT.ADVISORY.STREAM.DELETED.SMALL", {
      callback: () => {
        for (const text of ["x".repeat(200), "fits"]) stage.nc.publish("SMALL.live", text);
      },
    });
    const said = await stage.expect(0, ...undo("SMALL"));
    assert.match(said, /Unrecoverable:\n {2}SMALL: up to 1 message published without waiting/);
    await assertStoredOnce(stage, "SMALL", ["fits"]);
  });

  it("SW-08: are reported as unrecoverable if the user may not subscribe", async () => {
    await purge(stage, "DEAF");
    const said = await stage.expect(0, ...undo("DEAF"), ...as("deaf"));
    assert.match(said, /will be lost, because this user may not subscribe to "DEAF.>"/);
    assert.match(said, /Unrecoverable:\n {2}DEAF: messages published without waiting .* between /);
  });

  for (const [stream, when, isLast] of [
    ["MISSING", "with the stream deleted", (subject: string) => subject === "$JS.API.STREAM.DELETE.MISSING"],
    ["STORING", "while it stored them", (subject: string) => subject.startsWith("_RELIGHT.KEPT.")],
  ] as const) {
    it(`SW-08: are reported as unrecoverable after a kill ${when}`, async () => {
      await purge(stage, stream);
      const { config } = await stage.info(stream);
      const killed = stage.kill(({ subject }) => isLast(subject), ...undo(stream));
      await whilePublishing(
        stage,
        stream,
        killed.then(() => ""),
      );
      assert.match(await stage.expect(0, ...undo(stream)), /Unrecoverable:\n.*while the stream was blocked/s);
      assert.deepEqual((await stage.info(stream)).config, config);
    });
  }
});

for (const [version, size, options] of [
  ["2.15", 3, {}],
  ["2.10", 3, widens],
  ["2.10", 1, widens],
  ["2.12", 3, widens],
] as const) {
  it(`SW-07: plain publishes are stored once on ${size} of nats-server ${version}`, options, async () => {
    await using stage = await UndoStage.start({ version, size });
    for (const storage of options === widens ? ["file", "memory"] : ["file"]) {
      await purge(stage, storage, { storage });
      const { said, sent } = await whilePublishing(stage, storage, stage.expect(0, ...undo(storage)));
      await assertStoredOnce(stage, storage, sent);
      assert.equal(/core NATS subscribers will receive them twice/.test(said), size === 3);
    }
  });
}

it("SW-07: a stream in another domain gets the plain publishes only if its subjects cross the link", async () => {
  const [port] = await freePorts(1);
  await using hub = await LocalServer.start({
    version: "2.15",
    domain: "hub",
    config: `leafnodes { listen: "127.0.0.1:${port}" }`,
  });
  const remote = `{ url: "nats://127.0.0.1:${port}", deny_imports: ["APART.>"], deny_exports: ["APART.>"] }`;
  await using stage = await UndoStage.start({
    version: "2.15",
    domain: "edge",
    config: `leafnodes { remotes: [${remote}] }`,
  });
  await using atHub = await openTestSession(hub.url);
  const { connection } = atHub.api;
  await eventually(() => connection.request("$JS.edge.API.INFO"));
  const viaHub = ["--server", hub.url, "--js-domain", "edge"];
  const undoViaHub = async (stream: string) => {
    await stage.create(stream);
    await stage.publish(`${stream}.old`, "old", 20);
    await stage.expect(0, "backup", stream, ...viaHub);
    await purgeStream(stage.nc, stream);
    return await whilePublishing(stage, stream, stage.expect(0, ...undo(stream), ...viaHub));
  };
  await assertStoredOnce(stage, "SHARED", (await undoViaHub("SHARED")).sent);

  const foreign = setInterval(() => connection.publish("APART.live", "of the hub"), 5);
  const { said } = await undoViaHub("APART").finally(() => clearInterval(foreign));
  assert.ok(!(await stage.texts("APART")).includes("of the hub"));
  assert.match(said, /Unrecoverable:\n.*while the stream was blocked/s);
});
