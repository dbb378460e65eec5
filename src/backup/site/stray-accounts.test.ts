import assert from "node:assert/strict";
import { it } from "node:test";
import type { SeenServer } from "../../jetstream/seen-server.ts";
import type { Verdict } from "./classify-site.ts";
import { findStrays } from "./stray-accounts.ts";

const member: SeenServer = { id: "A", name: "n1", cluster: "east", addresses: ["n1:4222"] };
const empty: Verdict = { kind: "other", kinship: { kind: "nothing" } };

function isStray(server: Partial<SeenServer>, verdict: Verdict, ofMember: Verdict = { kind: "site" }): boolean {
  const servers = [{ ...member, id: "B", name: "n2", addresses: ["n2:4222"], ...server }];
  const judged = [
    { servers: [member], verdict: ofMember },
    { servers, verdict },
  ];
  return findStrays(judged).length > 0;
}

it("ST-36: takes another cluster, a twin, a former server and contrary messages for another site", () => {
  assert.ok(isStray({ cluster: "lab" }, empty));
  assert.ok(isStray({ name: "n1" }, empty));
  assert.ok(isStray({}, { kind: "left" }));
  assert.ok(isStray({}, { kind: "claim", kinship: { kind: "fork" } }));
});

it("ST-36: accepts an emptied node or leaf node, and a cluster that sees the site's streams", () => {
  assert.ok(!isStray({}, empty));
  assert.ok(!isStray({ cluster: "edge", domain: "edge" }, empty));
  assert.ok(!isStray({ cluster: "west" }, { kind: "site" }));
  assert.ok(!isStray({ cluster: "lab" }, empty, empty), "neither is the site by itself");
});
