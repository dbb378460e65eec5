import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { afterEach, beforeEach, describe, it } from "node:test";
import { eventually } from "../../test/support/eventually.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { publishAll } from "../../test/support/publish.ts";
import { answer, fetchMessages } from "../../test/support/pull.ts";
import { startRelight } from "../../test/support/relight-process.ts";
import { createConsumer, purgeStream } from "../../test/support/stream-setup.ts";
import { UndoStage } from "../../test/support/undo-stage.ts";

const columns = 80;
/** Makes the command wrap its text and redraw its progress, as it does on a terminal. */
const asTerminal = `for (const name of ["stdout", "stderr"]) Object.assign(process[name], { isTTY: true, columns: ${columns} });`;
const variables = {
  NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(asTerminal)}`,
  TERM: "xterm",
  NO_COLOR: "1",
};

describe("the output of a recovery on a terminal of 80 columns", () => {
  let stage: UndoStage;
  beforeEach(async () => {
    stage = await UndoStage.start({ version: "2.15" });
  });
  afterEach(() => stage[Symbol.asyncDispose]());

  /** Runs a command with default flags, and expects at most `maxRows` on the screen. Returns its stdout. */
  async function runWithin(maxRows: number, ...words: readonly string[]): Promise<string> {
    const args = [...words, "--yes", ...stage.repository, "--server", stage.url];
    const { code, stdout, stderr } = await startRelight(stage.path(""), args, undefined, variables).ended;
    assert.equal(code, 0, stdout + stderr);
    // biome-ignore lint/suspicious/noControlCharactersInRegex: a redraw ends with one
    const erasedProgress = /\r[^\r\n]*\u001b\[K/g;
    const screen = `${stderr.replace(erasedProgress, "")}Continue? [y/N] y\n${stdout}`;
    const lines = screen.trimEnd().split("\n");
    for (const line of lines) assert.ok(line.length <= columns || /^ *relight /.test(line), `not wrapped: ${line}`);
    const rows = lines.reduce((sum, line) => sum + Math.max(1, Math.ceil(line.length / columns)), 0);
    assert.ok(rows <= maxRows, `${rows} rows:\n${screen}`);
    return stdout;
  }

  async function fill(stream: string, messages: number, consumed: number): Promise<void> {
    await stage.publish(`${stream}.a`, "m", messages, 100);
    await answer(stage.nc, await fetchMessages(stage.nc, stream, "ship", consumed));
  }

  async function create(stream: string, messages: number, consumed: number, config = {}): Promise<void> {
    await stage.create(stream, config);
    await createConsumer(stage.nc, stream, { durable_name: "ship" });
    await fill(stream, messages, consumed);
  }

  const putKeys = (count: number, payload: string): Promise<unknown> =>
    publishAll(
      stage.nc,
      Array.from({ length: count }, (_, index) => ({ subject: `$KV.conf.key${index}`, payload })),
    );
  const createBucket = (): Promise<void> =>
    stage.create("KV_conf", { subjects: ["$KV.conf.>"], max_msgs_per_subject: 1, allow_rollup_hdrs: true });

  it("fits the undo of a purge with two consumers and a gap, of a recreated stream and of keys in 24 rows", async () => {
    await create("ORDERS", 3_000, 200);
    await create("EVENTS", 300, 200);
    await createBucket();
    await putKeys(30, "old");
    await createConsumer(stage.nc, "ORDERS", { durable_name: "billing" });
    await answer(stage.nc, await fetchMessages(stage.nc, "ORDERS", "billing", 450));
    await stage.expect(0, "backup");
    const beforeAccident = new Date().toISOString();

    await stage.publish("ORDERS.a", "unsaved", 10);
    await purgeStream(stage.nc, "ORDERS");
    await fill("ORDERS", 20, 10);
    // Two rows are left for the line that names the server, and for longer names.
    const purge = await runWithin(22, "undo", "ORDERS");
    assert.match(purge, /restart workers.*cannot restore 10 messages.*3,000 messages will be restored.*duplicates/s);
    assert.equal(purge.match(/duplicates|twice|redelivered/g)?.length, 2, purge);
    assert.match(purge, /Unrecoverable:\n {2}ORDERS: lost 10 messages/);
    assert.doesNotMatch(purge, /disk space/);

    await jsRequest(stage.nc, "STREAM.DELETE.EVENTS");
    await create("EVENTS", 250, 240);
    assert.match(await runWithin(24, "undo", "EVENTS"), /restart ordered.*renumbered.*"ship".* up to 340 duplicates/s);

    await putKeys(40, "bad");
    assert.match(await runWithin(24, "undo", "KV_conf", "--at", beforeAccident), /30 keys.*10 keys will be deleted/s);
  });

  it("fits the merge after a lost disk in 40 rows, and begins with the keys that kept another value", async () => {
    const startApplication = async (messages: number, keys: number, value: string): Promise<void> => {
      await create("ORDERS", messages, 200);
      await create("JOBS", 300, 200, { retention: "workqueue" });
      await createBucket();
      await putKeys(keys, value);
    };
    await startApplication(3_000, 30, "old");
    await stage.expect(0, "backup");
    const [server = assert.fail()] = stage.servers;
    await server.kill();
    await rm(server.storeDirectory, { recursive: true });
    await server.launch();
    await eventually(() => stage.nc.rtt());
    await startApplication(250, 2, "default");

    const merge = await runWithin(40, "restore", "latest", "--if-exists", "merge");
    assert.match(
      merge,
      /^Target: .*\nwarning: KV_conf: 2 keys will keep their current values[^:]*:\s+key0\s+and\s+key1\n/,
    );
    assert.equal(merge.match(/^ {2}Consumer "ship".* duplicates/gm)?.length, 2, merge);
    assert.doesNotMatch(await runWithin(24, "restore", "latest", "--if-exists", "merge"), /warning/);
  });

  it("gives one command for an earlier loss, which works when pasted", async () => {
    await stage.create("ORDERS");
    for (const [index, count] of [100, 50].entries()) {
      await stage.publish("ORDERS.a", "m", count);
      await stage.expect(index === 0 ? 0 : 16, "backup");
      await purgeStream(stage.nc, "ORDERS");
    }
    const plan = await stage.expect(0, "undo", "ORDERS", "--dry-run");
    assert.doesNotMatch(plan, /--if-exists/);
    assert.match(plan, /Earlier, ORDERS lost messages.*\n +relight undo ORDERS --at /);
    const result = await stage.expect(3, "undo", "ORDERS", "--yes");
    assert.deepEqual(result.match(/relight undo \S+(?: --at)?|--if-exists/g), ["relight undo ORDERS"]);
    assert.match(await stage.expect(0, "undo", "ORDERS", "--yes"), /Restored 100 messages/);
  });

  it("counts the messages before --first-seq among the excluded ones", async () => {
    await stage.create("ORDERS");
    await stage.publish("ORDERS.a", "m", 20);
    await stage.expect(0, "backup");
    const range = ["--as", "PART", "--first-seq", "5", "--last-seq", "9"];
    assert.match(await runWithin(24, "restore", "latest", "ORDERS", ...range), /15 of 20 messages are excluded/);
  });
});
