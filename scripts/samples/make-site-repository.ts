// Makes testdata/released/<version>/site-repository.json.gz. Run it by hand, with a built checkout of the release:
//   node scripts/samples/make-site-repository.ts <its directory> <version>
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { eventually } from "../../test/support/eventually.ts";
import { inAllAccounts, inRepository } from "../../test/support/kills/jobs.ts";
import { saveStage } from "../../test/support/kills/saved-stage.ts";
import { Stage } from "../../test/support/kills/stage.ts";
import { StageHost } from "../../test/support/kills/stage-host.ts";
import { readExpected, StageStream } from "../../test/support/kills/stage-streams.ts";
import { releasedSample } from "../../test/support/released-samples.ts";

const checkout = resolve(process.argv[2] ?? "");
const program = join(checkout, "bin", "relight.js");
assert.ok(process.argv[3] && existsSync(program), "give the directory of the release, and its version");
const sample = releasedSample(`${process.argv[3]}/site-repository.json.gz`);
assert.ok(!existsSync(sample), `${sample} exists`);
const released = (path: string) => import(pathToFileURL(join(checkout, path)).href);

await using stage = await Stage.create({ version: "2.15", size: 1 });
await stage.found(["SHOP", "AUDIT"]);
const host = new StageHost(stage, "first", { program });
const backup = `backup ${inRepository} ${inAllAccounts}`;
const streams = [
  ["SHOP", "ORDERS"],
  ["SHOP", "CARTS"],
  ["AUDIT", "NOTES"],
  ["AUDIT", "LONG"],
].map(([account = "", name = ""]) => ({ account, stream: new StageStream(stage, name, {}, account) }));
for (const { stream } of streams) await stream.fill();
const publishAll = async (word: string): Promise<void> => {
  for (const { stream } of streams) await stream.publish(word, 2);
};

// A record needs index pages from about a hundred segments on. The release's own test code cuts them.
await streams.at(-1)?.stream.publish("long ".repeat(2_000), 110);
await host.succeed(`init --no-encryption ${inRepository}`);
await host.succeed(backup);
const { Repository } = await released("src/repository/repository.ts");
const { DiskStore } = await released("src/repository/store/disk/disk-store.ts");
const { cutIntoSegments } = await released("test/support/grown-repository.ts");
await cutIntoSegments(await Repository.open(new DiskStore(stage.path("repository")), {}), "LONG");

await publishAll("sharded");
for (const shard of ["0/2", "1/2"]) await host.succeed(`${backup} --shard ${shard}`);

const follower = host.start(`${backup} --follow --json`);
let said = "";
follower.child.stdout?.on("data", (text) => {
  said += text;
});
for (const { stream } of streams)
  await eventually(() => assert.match(said, new RegExp(`"following".*"${stream.name}"`)));
await publishAll("followed");
await new Promise((resolve) => setTimeout(resolve, 5_000));
// A follower that ends by itself writes a snapshot, and the last messages are to be only in the log.
follower.child.kill("SIGKILL");
await follower.ended;

const expected = [];
for (const { account, stream } of streams) {
  const state = await readExpected(stage, stream.name, `${stream.name}.a`, account);
  expected.push({ ...state, unread: state.messages.slice(2) });
}
await stage.wipe();
await stage.halt();
const task = { command: `restore latest ${inRepository} ${inAllAccounts} --yes`, streams: expected };
await saveStage(stage, task, sample);
