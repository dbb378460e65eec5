import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { it } from "node:test";
import { RawBucket } from "../support/bucket-clients.ts";
import { eventually } from "../support/eventually.ts";
import { runRelight } from "../support/relight-process.ts";
import { addSourced, infoOf } from "../support/site/fill-site.ts";
import { SiteStory } from "../support/site/site-story.ts";
import { createStream, purgeStream } from "../support/stream-setup.ts";
import { widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

it("KY-15, MG-38: neither an append nor a bucket's undo destroys what only another domain has", widens, async () => {
  const version = "2.15";
  await using hub = await UndoStage.start({ version, domain: "hub", config: 'leafnodes { listen: "127.0.0.1:-1" }' });
  const address = await eventually(async () => {
    const log = await readFile(hub.servers[0]?.logPath ?? "", "utf8");
    return /leafnode connections on (\S+)/.exec(log)?.[1] ?? assert.fail("the hub does not listen");
  });
  const config = `server_name: edge, leafnodes { remotes: [{ url: "nats://${address}" }] }`;
  await using edge = await UndoStage.start({ version, domain: "edge", config });
  await eventually(() => edge.nc.request("$JS.hub.API.INFO"));
  const external = { api: "$JS.hub.API" };
  const bucket = await RawBucket.create(hub.nc, "conf", {});
  await hub.create("S");
  await createStream(edge.nc, {
    name: "VALUES",
    sources: [{ name: bucket.stream, external }],
    max_msgs_per_subject: 1,
  });
  await createStream(edge.nc, { name: "ARCHIVE", mirror: { name: "S", external }, max_msgs: 25 });
  const edgeHas = (stream: string, texts: string[]) =>
    eventually(async () => assert.deepEqual(await edge.texts(stream), texts));
  await bucket.put("key", "old");
  const archived = await hub.publish("S.a", "old", 20);
  await edgeHas("ARCHIVE", archived);
  await hub.expect(0, "backup");
  await hub.expect(0, "backup", "--js-domain", "edge");
  await bucket.put("key", "later");
  await edgeHas("VALUES", ["later"]);
  for (const stream of ["S", bucket.stream]) await purgeStream(hub.nc, stream);

  assert.match(await hub.expect(1, "undo", "S", "--append", "--yes"), /\/ARCHIVE" could exceed max_msgs/);
  await edgeHas("ARCHIVE", archived);

  const said = await hub.expect(0, "undo", bucket.stream, "--yes");
  await edgeHas("VALUES", ["old"]);
  const [, snapshot = ""] = /\/VALUES"\s+in\s+snapshot\s+(\S+)/.exec(said) ?? assert.fail(said);
  const { stdout } = await runRelight(hub.path(""), ["export", snapshot, "VALUES", ...hub.repository]);
  assert.match(stdout, /later|bGF0ZXI=/);
});

it("KY-15: a merge of all accounts saves the copy that has a key's only later value", widens, async () => {
  const accounts = [
    { name: "SHOP", exports: true },
    { name: "AUDIT", importsFrom: ["SHOP"] },
  ];
  await using story = await SiteStory.start({ accounts });
  const { site } = story;
  const nc = await site.connect("SHOP");
  const bucket = await RawBucket.create(nc, "conf", {});
  await addSourced(site, "AUDIT/VALUES", ["SHOP/KV_conf"], { max_msgs_per_subject: 1 });
  const awaitSequence = (sequence: number) =>
    eventually(async () => assert.equal((await infoOf(site, "AUDIT/VALUES")).state.last_seq, sequence));
  await bucket.put("key", "old");
  await awaitSequence(1);
  await story.backUp();
  await bucket.put("key", "later");
  await awaitSequence(2);
  await purgeStream(nc, bucket.stream);

  const merge = await story.restore(0, "SHOP/KV_conf", "--yes", "--if-exists", "merge");
  await awaitSequence(3);
  const said = merge.stdout + merge.stderr;
  const [, snapshot = ""] = /\/VALUES"\s+in\s+snapshot\s+(\S+)/.exec(said) ?? assert.fail(said);
  const { stdout } = await story.run(0, "export", snapshot, "AUDIT/VALUES", ...story.repository);
  assert.match(stdout, /later|bGF0ZXI=/);
});
