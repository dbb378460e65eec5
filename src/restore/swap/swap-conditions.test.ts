import assert from "node:assert/strict";
import { it } from "node:test";
import { streamInfo } from "../../../test/support/swap-model/fake-server.ts";
import { SwapScene } from "../../../test/support/swap-model/swap-scene.ts";
import { classifyStalePlan, mayStartWithOneReplica } from "./swap-conditions.ts";
import type { SetbackCause } from "./swap-facts.ts";
import { plannedFact, type ServerFact } from "./swap-job.ts";
import type { SwapOrder } from "./swap-order.ts";

const planned = (order: Partial<SwapOrder> = {}) => plannedFact({ ...new SwapScene().order, ...order });
const setback = (cause: SetbackCause): ServerFact => ({ kind: "setback", cause, error: undefined });

it("restores a single replica first only in a merge whose replicas are healthy", () => {
  const replicas = [
    { name: "n2", current: true, active: 1 },
    { name: "n3", current: false, offline: true, active: 0 },
  ];
  const degraded = { ...streamInfo({ num_replicas: 3 }), cluster: { name: "east", leader: "n1", replicas } };
  assert.equal(mayStartWithOneReplica([planned(), setback("timeout")]), true);
  assert.equal(mayStartWithOneReplica([planned({ live: undefined })]), true);
  assert.equal(mayStartWithOneReplica([planned({ live: degraded })]), false);
  assert.equal(mayStartWithOneReplica([planned({ keeps: false })]), false);
  assert.equal(mayStartWithOneReplica([planned(), setback("no-scale"), setback("timeout")]), false);
});

it("attributes a stale plan to a restore only if one was interrupted or has been active since the plan", () => {
  assert.equal(classifyStalePlan([planned({ isContinued: true })], undefined), "restore");
  assert.equal(classifyStalePlan([planned(), { kind: "news" }, setback("contested")], undefined), "restore");
  assert.equal(classifyStalePlan([planned(), { kind: "news" }, planned(), setback("contested")], undefined), "foreign");
});
