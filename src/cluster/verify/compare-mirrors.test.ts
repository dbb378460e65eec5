import assert from "node:assert/strict";
import { it } from "node:test";
import { CopiedOrders, numbered } from "../../../test/support/copied-orders.ts";
import { mirrorsAhead } from "../diagnose/differing-mirrors.ts";
import { readClusterState } from "../observe/observe-cluster.ts";
import { compareMirrors } from "./compare-mirrors.ts";

it("finds mirrors that are ahead or have other messages, and no mirror that only has fewer", async () => {
  await using site = await CopiedOrders.start("2.15");
  const { api } = site.session;
  const old = numbered("old", 30);
  const fresh = numbered("new", 40);
  for (const name of ["AHEAD", "OTHER", "WELL"]) {
    await site.create(name);
    await site.create(`${name}_MIRROR`, { mirror: { name } });
    await site.publish(`${name}.a`, old);
    await site.holds(`${name}_MIRROR`, old);
  }
  await site.publish("WELL.b", fresh);
  await site.create("FILTERED", { mirror: { name: "WELL", filter_subject: "WELL.a" } });
  await site.create("RENAMED", {
    mirror: { name: "WELL", subject_transforms: [{ src: "WELL.b", dest: "b" }] },
    max_msgs: 5,
  });
  await site.holds("FILTERED", old);
  await site.holds("RENAMED", fresh.slice(-5));
  await api.request("STREAM.PURGE.WELL", { seq: 10 });
  for (const [name, payloads] of [
    ["AHEAD", old.slice(0, 5)],
    ["OTHER", old],
  ] as const) {
    await api.deleteStream(name);
    await site.create(name);
    await site.publish(`${name}.a`, payloads);
  }
  const clusterState = await readClusterState({ account: api, enough: () => true });
  const found = await compareMirrors(clusterState, { account: api });
  assert.deepEqual(
    found.map(({ stream, text }) => `${stream}: ${text}`),
    [
      "AHEAD_MIRROR: the mirror is at sequence 30, ahead of origin stream AHEAD at 5, and will miss the next 25 messages",
      "OTHER_MIRROR: message 30 differs from origin stream OTHER",
    ],
  );
  assert.deepEqual(mirrorsAhead(clusterState), found.slice(0, 1));
});
