// Makes the samples in testdata/released/ with an earlier version of Relight and real servers. Run it by hand:
//   node scripts/samples/make-released.ts repository|retention|directory|ledger <that version's bin/relight.js> <its number>
// It refuses to replace a sample, because the value of a sample is its age.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { identityToRecipient } from "age-encryption";
import { LocalCluster } from "../../src/drill/servers/local-cluster.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { newKeyPair } from "../../src/repository/packs/keys.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { publishAll, publishOne } from "../../test/support/publish.ts";
import { answer, fetchMessages } from "../../test/support/pull.ts";
import { RandomBytes } from "../../test/support/random-bytes.ts";
import { readSampleStream, releasedSample, type SampleStream } from "../../test/support/released-samples.ts";
import { createConsumer, createStream, deleteMessage, purgeStream } from "../../test/support/stream-setup.ts";

const [kind = "", program = "", release = ""] = process.argv.slice(2);
const sample = (name: string): string => releasedSample(`${release}/${name}`);
const random = new RandomBytes("released samples");

function relight(exitCode: number, ...args: readonly string[]): string {
  // Relative paths keep the directory of whoever makes a sample out of it.
  const run = spawnSync(process.execPath, [program, ...args], { encoding: "utf8", cwd: sample("") });
  assert.equal(run.status, exitCode, `relight ${args.join(" ")}\n${run.stdout}${run.stderr}`);
  return run.stdout;
}

function save(name: string, value: unknown): void {
  writeFileSync(sample(name), `${JSON.stringify(value, undefined, 1)}\n`);
}

async function publish(nc: NatsConnection, prefix: string, count: number, subjects: number): Promise<void> {
  const messages = Array.from({ length: count }, (_, index) => ({
    subject: `${prefix}.k${index % subjects}`,
    payload: random.next(index * 5),
    ...(index % 3 === 0 && { headers: [["Trace", `t${index}`]] as const }),
  }));
  await publishAll(nc, messages);
}

/** Puts an object as clients do: its chunks, its description, and then a purge of the old chunks. */
async function putObject(nc: NatsConnection, name: string, nuid: string, old?: string): Promise<void> {
  const chunks = [random.next(600), random.next(600), random.next(77)];
  for (const payload of chunks) await publishOne(nc, { subject: `$O.files.C.${nuid}`, payload });
  const digest = `SHA-256=${createHash("sha256").update(Buffer.concat(chunks)).digest("base64url")}=`;
  await publishOne(nc, {
    subject: `$O.files.M.${Buffer.from(name).toString("base64url")}`,
    payload: JSON.stringify({ name, bucket: "files", nuid, size: 1277, chunks: chunks.length, digest }),
    headers: [["Nats-Rollup", "sub"]],
  });
  if (old) await purgeStream(nc, "OBJ_files", { filter: `$O.files.C.${old}` });
}

/** A stream with a gap, and a consumer that has acknowledged messages out of order. */
async function createOrders(nc: NatsConnection, replicas = 1): Promise<void> {
  await createStream(nc, { name: "ORDERS", subjects: ["orders.>"] }, { replicas });
  await publish(nc, "orders", 20, 3);
  await deleteMessage(nc, "ORDERS", 15, true);
  await createConsumer(nc, "ORDERS", { durable_name: "billing", ack_wait: 3e18 });
  await answer(nc, (await fetchMessages(nc, "ORDERS", "billing", 8)).toSpliced(5, 1));
}

async function makeRepository(): Promise<void> {
  await using server = await LocalServer.start({ version: "2.14" });
  await using nc = await connect({ servers: server.url });
  const { identity, recipient } = await newKeyPair();
  writeFileSync(sample("repository.key"), `${identity}\n`);
  const repository = ["-r", "repository", "--identity", "repository.key"];
  relight(0, "init", "-r", "repository", "--recipient", recipient);
  const snapshots: Record<string, Record<string, SampleStream>> = {};
  const backUp = async (exitCode: number): Promise<string> => {
    const said = relight(exitCode, "backup", ...repository, "-s", server.url, "--json");
    const { snapshot } = JSON.parse(said.trim().split("\n").at(-1) ?? "") as { snapshot: string };
    const streams: Record<string, SampleStream> = {};
    for (const name of (await jsRequest<{ streams: string[] }>(nc, "STREAM.NAMES")).streams) {
      streams[name] = await readSampleStream(nc, name);
    }
    snapshots[snapshot] = streams;
    return snapshot;
  };
  const bucket = { allow_rollup_hdrs: true, allow_direct: true, discard: "new" };
  await createOrders(nc);
  await createStream(nc, { name: "KV_app", subjects: ["$KV.app.>"], max_msgs_per_subject: 1, ...bucket });
  await createStream(nc, { name: "OBJ_files", subjects: ["$O.files.C.>", "$O.files.M.>"], ...bucket });
  await createStream(nc, { name: "JOBS", subjects: ["jobs.>"], retention: "workqueue" });
  await createStream(nc, { name: "AUDIT", subjects: ["audit.>"] });
  await createConsumer(nc, "JOBS", { durable_name: "worker", ack_wait: 3e18 });
  await publish(nc, "$KV.app", 20, 8);
  await publish(nc, "jobs", 10, 2);
  await publish(nc, "audit", 20, 2);
  await putObject(nc, "report.pdf", "first");
  await putObject(nc, "logo-2.png", "second");
  relight(0, "hold", await backUp(0), ...repository);

  await publish(nc, "orders", 6, 3);
  await publish(nc, "$KV.app", 9, 3);
  await publishOne(nc, { subject: "$KV.app.k7", headers: [["KV-Operation", "DEL"]] });
  await putObject(nc, "report.pdf", "third", "first");
  await answer(nc, (await fetchMessages(nc, "JOBS", "worker", 5)).slice(0, 4));
  await backUp(0);

  await purgeStream(nc, "AUDIT");
  await publish(nc, "audit", 3, 2);
  await answer(nc, await fetchMessages(nc, "ORDERS", "billing", 4));
  await backUp(16);
  relight(0, "verify", "--read-data", ...repository);

  await publish(nc, "$KV.app", 2, 2);
  await backUp(0);
  save("repository.json", snapshots);
}

/** LOGS keeps two of its five backups and LEDGER all, so the snapshots have expiry notes and the shared packs are trimmed. */
async function makeRetention(): Promise<void> {
  await using server = await LocalServer.start({ version: "2.14" });
  await using nc = await connect({ servers: server.url });
  const repository = ["-r", "retention", "--identity", "repository.key"];
  const identity = readFileSync(sample("repository.key"), "utf8").trim();
  relight(0, "init", "-r", "retention", "--recipient", await identityToRecipient(identity));
  await createStream(nc, { name: "LOGS", subjects: ["logs.>"], max_msgs: 40 });
  await createStream(nc, { name: "LEDGER", subjects: ["ledger.>"] });
  const snapshots: Record<string, Record<string, SampleStream>> = {};
  for (let run = 0; run < 5; run++) {
    await publish(nc, "logs", 40, 2);
    await publish(nc, "ledger", 5, 2);
    const said = relight(0, "backup", ...repository, "-s", server.url, "--json");
    const { snapshot } = JSON.parse(said.trim().split("\n").at(-1) ?? "") as { snapshot: string };
    snapshots[snapshot] = { LEDGER: await readSampleStream(nc, "LEDGER"), LOGS: await readSampleStream(nc, "LOGS") };
  }
  writeFileSync(
    sample("retention.yaml"),
    "repository: retention\nretention: { keep_last: 9 }\ntargets:\n  LOGS: { retention: { keep_last: 2 } }\n",
  );
  relight(0, "forget", ...repository, "--agent-config", "retention.yaml", "--stream", "*", "--prune", "--grace", "0");
  relight(0, "verify", "--read-data", ...repository);
  save("retention.json", snapshots);
}

/** One backup in each archive format. */
async function makeDirectory(): Promise<void> {
  const expected: Record<string, SampleStream> = {};
  for (const version of ["2.10", "2.15"]) {
    await using server = await LocalServer.start({ version });
    await using nc = await connect({ servers: server.url });
    await createOrders(nc);
    relight(0, "stream", "backup", "ORDERS", `directory/${version}`, "-s", server.url);
    expected[version] = await readSampleStream(nc, "ORDERS");
  }
  save("directory.json", expected);
}

async function makeLedger(): Promise<void> {
  await using cluster = await LocalCluster.start({ version: "2.15" });
  await using nc = await connect({ servers: [...cluster.urls] });
  await createOrders(nc, 3);
  await createStream(nc, { name: "AUDIT", subjects: ["audit.>"] });
  await publish(nc, "audit", 12, 2);
  relight(
    0,
    "cluster",
    "status",
    "-s",
    cluster.url,
    "--system-user",
    "sys",
    "--system-password",
    "sys",
    "--ledger",
    "ledger",
  );
}

const make = { repository: makeRepository, retention: makeRetention, directory: makeDirectory, ledger: makeLedger }[
  kind
];
assert.ok(
  make && existsSync(program) && release,
  "give repository, retention, directory or ledger, the absolute path of bin/relight.js, and its version",
);
mkdirSync(sample(""), { recursive: true });
assert.ok(!existsSync(sample(kind)), `${sample(kind)} exists`);
await make();
