import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { copyFile, cp, mkdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { gunzipSync } from "node:zlib";
import { type Access, type Choice, RepositoryReader } from "../../scripts/read-repository.ts";
import { askLeader, type LeaderMessage } from "../support/ask-leader.ts";
import { RawBucket } from "../support/bucket-clients.ts";
import { eventually } from "../support/eventually.ts";
import { contentOf, placeOf, type Task } from "../support/kills/task.ts";
import { readProjectFile } from "../support/project-file.ts";
import { publishAll, publishOne } from "../support/publish.ts";
import { releasedSample, type SampleSnapshots } from "../support/released-samples.ts";
import { runRelight, startRelight, summaryOf } from "../support/relight-process.ts";
import { numbered } from "../support/sites.ts";
import { StoryServer } from "../support/story-server.ts";
import { createConsumer, createStream, deleteMessage, purgeStream } from "../support/stream-setup.ts";
import { inTemporaryDirectory } from "../support/temporary-directory.ts";
import { isLong } from "../support/tested-versions.ts";

const root = join(import.meta.dirname, "..", "..");
const script = "scripts/read-repository.ts";

const openReader = (directory: string, access: Partial<Access> = {}): Promise<RepositoryReader> =>
  RepositoryReader.open(directory, { warn: assert.fail, ...access });

const asServerSends = (seq: number, time: string, subject: string, hdrs: Buffer, data: Buffer): LeaderMessage => ({
  seq,
  time,
  subject,
  ...(hdrs.length > 0 && { hdrs: hdrs.toString("base64") }),
  ...(data.length > 0 && { data: data.toString("base64") }),
});

const read = (reader: RepositoryReader, stream: string, choice?: Choice): Promise<LeaderMessage[]> =>
  Array.fromAsync(reader.messages(stream, choice), (one) =>
    asServerSends(one.seq, one.time, one.subject, one.headers, one.data),
  );

/** Runs a copy of the reader in a directory that has age, and nothing of Relight. */
async function runAlone(args: readonly string[], password: string): Promise<readonly LeaderMessage[]> {
  return await inTemporaryDirectory(async (directory) => {
    await mkdir(join(directory, "node_modules"));
    await symlink(
      join(root, "node_modules/age-encryption"),
      join(directory, "node_modules/age-encryption"),
      "junction",
    );
    await copyFile(join(root, script), join(directory, "reader.mts"));
    const options = { cwd: directory, env: { RELIGHT_PASSWORD: password }, maxBuffer: 2 ** 26 };
    const { stdout } = await promisify(execFile)(process.execPath, ["reader.mts", ...args], options);
    return (stdout.match(/.+/g) ?? []).map((text) => {
      const line = JSON.parse(text);
      const bytes = (key: string): Buffer =>
        key in line ? Buffer.from(line[key]) : Buffer.from(line[`${key}_base64`] ?? "", "base64");
      return asServerSends(line.seq, line.time, line.subject, bytes("headers"), bytes("data"));
    });
  });
}

/** Fails if a snapshot, a record or a segment has a field that the specification does not name. */
async function assertSpecified(reader: RepositoryReader): Promise<void> {
  const stored: object[] = [];
  for (const id of reader.history("snapshots")) stored.push(await reader.json(`snapshots/${id}`));
  for await (const entry of reader.list()) {
    const { live: _live, ...record } = await reader.record(entry.record);
    stored.push(record, ...record.segments, ...record.before);
  }
  const page = readProjectFile("docs/design/repository.md");
  const unnamed = [...new Set(stored.flatMap(Object.keys))].filter((key) => !page.includes(`\`${key}\``));
  assert.deepEqual(unnamed, []);
}

describe("a reader that knows only docs/design/repository.md", () => {
  it("imports nothing but Node's modules and age", () => {
    const text = readProjectFile(script);
    const imported = [...text.matchAll(/^(?:import|export)\b(?:[^;"]*?\bfrom)?\s*"([^"]+)"/gm)].map(([, one]) => one);
    assert.deepEqual(
      imported.filter((one) => !/^node:(?!module|child_process|worker_threads|vm)/.test(one ?? "")),
      ["age-encryption"],
    );
    assert.doesNotMatch(text, /\b(?:import|require)\s*\(/);
  });

  it("gets what the server had at each backup, before a purge, and when a follower stopped", async (t) => {
    await using story = await StoryServer.start("2.15");
    const { nc, directory } = story;
    const repository = story.path("repository");
    const password = "correct hörse";
    await writeFile(story.path("password"), `${password}\n`);
    const where = ["-r", repository, "--password-file", story.path("password")];
    const backup = ["backup", "--json", ...where, "-s", story.server.url];
    const onServer = async () => ({
      ORDERS: (await askLeader(nc, "ORDERS")).messages,
      KV_conf: (await askLeader(nc, "KV_conf")).messages,
      AUDIT: (await askLeader(nc, "AUDIT")).messages,
    });
    const expected = new Map<string, Awaited<ReturnType<typeof onServer>>>();
    const backUp = async (code = 0): Promise<string> => {
      const run = await runRelight(directory, backup);
      assert.equal(run.code, code, run.stdout + run.stderr);
      const snapshot = String(summaryOf(run).snapshot);
      expected.set(snapshot, await onServer());
      return snapshot;
    };
    const publish = (count: number, bytes = 10): Promise<unknown> =>
      publishAll(
        nc,
        Array.from({ length: count }, (_, index) => ({
          subject: `orders.${["eu", "us", "köln"][index % 3]}`,
          payload: [`${index} `.padEnd(bytes, "é"), Buffer.alloc(bytes, 128 + (index % 100)), ""][index % 5] ?? "{}",
          ...(index % 2 === 0 && { headers: [["Trace", `${index}`] as const, ["Trace", "again"] as const] }),
        })),
      );

    assert.equal((await runRelight(directory, ["init", ...where])).code, 0);
    await createStream(nc, { name: "ORDERS", subjects: ["orders.>"], max_bytes: 2 ** 30 });
    await createStream(nc, { name: "AUDIT", subjects: ["audit"] });
    await createConsumer(nc, "ORDERS", { durable_name: "ship", ack_policy: "explicit" });
    const bucket = await RawBucket.create(nc, "conf", { max_msgs_per_subject: 2 });
    await publish(300);
    await bucket.putAll({ a: "1", b: "1", c: "1" });
    await backUp();

    await publish(30, 200_000);
    for (const seq of [1, 7, 8, 200, 330]) await deleteMessage(nc, "ORDERS", seq, false);
    for (const value of ["2", "3"]) await bucket.put("a", value);
    await bucket.delete("b");
    await bucket.purge("c");
    const beforePurge = await backUp();

    await purgeStream(nc, "ORDERS", { seq: 325 });
    await publish(20);
    await backUp(16);

    const follower = startRelight(directory, [...backup, "--follow"]);
    t.after(() => follower.child.kill("SIGKILL"));
    let said = "";
    follower.child.stdout?.on("data", (text) => {
      said += text;
    });
    for (const name of ["ORDERS", "KV_conf", "AUDIT"])
      await eventually(() => assert.match(said, RegExp(`"following".*${name}`)));
    const reader = await openReader(repository, { password });
    await publish(20);
    await bucket.put("a", "4");
    await publishOne(nc, { subject: "audit", payload: "followed" });
    await eventually(async () => assert.equal((await read(reader, "ORDERS")).at(-1)?.seq, 370), 200);
    const firstLogs = reader.history("logs");
    await publish(20);
    for (const seq of [326, 355, 380]) await deleteMessage(nc, "ORDERS", seq, false);
    await bucket.putAll({ a: "5", d: "1" });
    const followed = await onServer();
    follower.child.kill("SIGINT");
    assert.equal((await follower.ended).code, 0);

    assert.equal(expected.size, 3);
    for (const [snapshot, streams] of expected) {
      for (const [name, messages] of Object.entries(streams)) {
        assert.deepEqual(await read(reader, name, { snapshot }), messages, `${name} of ${snapshot}`);
      }
    }
    const last = reader.history("snapshots").at(-1);
    for (const [name, messages] of Object.entries(followed)) {
      assert.notDeepEqual(await read(reader, name, { snapshot: last }), messages, "only the log has the last changes");
      assert.deepEqual(await read(reader, name), messages);
    }
    const alone = await runAlone([repository, "ORDERS", "--before-loss"], password);
    assert.deepEqual(alone, expected.get(beforePurge)?.ORDERS);
    await assertSpecified(reader);

    await cp(repository, story.path("holed"), { recursive: true });
    for (const id of firstLogs) await rm(story.path(`holed/logs/${id}`));
    await assert.rejects(read(await openReader(story.path("holed"), { password }), "ORDERS"), /log has later states/);
    if (!isLong) return;

    // A regular snapshot of the next follower absorbs the objects of the log that are 5 s old.
    await sleep(6_000);
    await publishOne(nc, { subject: "audit", payload: "later" });
    const small = reader.history("logs");
    const next = startRelight(directory, [...backup, "--follow", "--snapshot-every", "2s"]);
    t.after(() => next.child.kill("SIGKILL"));
    await eventually(async () => {
      const merged = reader.history("logs").find((id) => id.startsWith(`${small[0]}-`)) ?? assert.fail("not merged");
      assert.match(String(await reader.piece(`logs/${merged}`)), /"heldBy"/);
    }, 200);
    next.child.kill("SIGINT");
    await next.ended;
    for (const id of small) await rm(join(repository, "logs", id));
    for (const [name, messages] of Object.entries(followed)) {
      assert.deepEqual(await read(reader, name, { snapshot: last, log: true }), messages);
    }
    assert.equal((await runRelight(directory, ["key", "rotate", ...where])).code, 0);
    await publish(5);
    await backUp();
    assert.deepEqual(await runAlone([repository, "ORDERS"], password), (await onServer()).ORDERS);
  });

  it("reads every snapshot of the first release, and names what it cannot read", async () => {
    const identities = [(await readFile(releasedSample("repository.key"), "utf8")).trim()];
    const reader = await openReader(releasedSample("repository"), { identities });
    const expected: SampleSnapshots = JSON.parse(await readFile(releasedSample("repository.json"), "utf8"));
    assert.deepEqual(reader.history("snapshots"), Object.keys(expected));
    const lineOf = ({ seq, time, subject, hdrs = "", data = "" }: LeaderMessage): string =>
      `${seq} ${time} ${subject} ${createHash("sha256").update(`${hdrs} ${data}`).digest("hex").slice(0, 12)}`;
    for (const [snapshot, streams] of Object.entries(expected)) {
      for (const [name, { messages }] of Object.entries(streams)) {
        assert.deepEqual((await read(reader, name, { snapshot })).map(lineOf), messages, `${name} of ${snapshot}`);
      }
    }
    await assertSpecified(reader);

    await assert.rejects(openReader(releasedSample("repository"), { password: "wrong" }), /no file in .* opens/);
    await inTemporaryDirectory(async (copy) => {
      await cp(releasedSample("repository"), copy, { recursive: true });
      const newest = `snapshots/${Object.keys(expected).at(-1)}`;
      const bytes = await readFile(join(copy, newest));
      bytes.writeUInt8(bytes.readUInt8(bytes.length - 1) ^ 1, bytes.length - 1);
      await writeFile(join(copy, newest), bytes);
      const warnings: string[] = [];
      await read(await openReader(copy, { identities, warn: (text) => warnings.push(text) }), "ORDERS");
      assert.match(warnings.join("\n"), RegExp(`^skipped: cannot read ${newest}: .*$`));
    });
  });

  it("reads a released repository with accounts, shards, index pages and a log", async () => {
    type Saved = { readonly task: Task; readonly files: readonly { readonly path: string; readonly base64: string }[] };
    const { task, files }: Saved = JSON.parse(
      String(gunzipSync(await readFile(releasedSample("site-repository.json.gz")))),
    );
    await inTemporaryDirectory(async (directory) => {
      for (const { path, base64 } of files.filter((one) => one.path.startsWith("repository/"))) {
        await mkdir(dirname(join(directory, path)), { recursive: true });
        await writeFile(join(directory, path), base64, "base64");
      }
      const reader = await openReader(join(directory, "repository"));
      assert.equal(task.streams.length, 4);
      for (const { config, messages, places } of task.streams) {
        const found = await read(reader, config.name);
        assert.deepEqual([found.map(contentOf), found.map(placeOf)], [messages, places], config.name);
      }
      const ofShards = (await Array.fromAsync(reader.list())).filter(({ snapshot }) => /00[01]002$/.test(snapshot));
      assert.equal(ofShards.length, 4);
      for (const { snapshot, stream } of ofShards) {
        const { messages = [] } = task.streams.find(({ config }) => stream.endsWith(`/${config.name}`)) ?? {};
        // The last two messages came while the follower ran.
        assert.deepEqual((await read(reader, stream, { snapshot })).map(contentOf), messages.slice(0, -2));
      }
      await assertSpecified(reader);
    });
  });

  it("keeps the two sites of a repository of 1.0.0 apart", async () => {
    for (const [site, word, count] of [[1, "real", 20] as const, [2, "TEST", 5] as const]) {
      const reader = await openReader(releasedSample("parted-repository"), { site });
      const payloads = await Array.fromAsync(reader.messages("ORDERS"), ({ data }) => String(data));
      assert.deepEqual(payloads, numbered(word, count));
      await assertSpecified(reader);
    }
  });
});
