import assert from "node:assert/strict";
import { it } from "node:test";
import { config, planOrders } from "../../../test/support/plan-orders.ts";
import { sketchStream } from "../../../test/support/sketch-server.ts";
import type { Host } from "../../jetstream/accounts/read-hosts.ts";
import type { Placement } from "../../jetstream/api-types.ts";
import type { RestoreOptions, RestorePlan } from "./restore-plan.ts";

const space = { most: 1e9, used: 0, reserved: 0 };
const hosts = [["SSD"], [], []].map(
  (tags, index): Host => ({
    id: `n${index}`,
    name: `n${index}`,
    version: "2.14.6",
    cluster: "east",
    domain: null,
    tags,
    uniqueTag: null,
    isClustered: true,
    metaSize: 3,
    file: space,
    memory: space,
  }),
);

const plan = (placement: Placement, seen: readonly Host[], options = {}): RestorePlan =>
  planOrders({ config: { placement }, target: { clustered: true, hosts: seen }, options });
const codes = ({ refusals }: RestorePlan): readonly string[] => refusals.map(({ code }) => code);

it("refuses a placement that no server satisfies, unless it is dropped", () => {
  assert.deepEqual(codes(plan({ tags: ["ssd"] }, hosts)), []);
  assert.deepEqual(codes(plan({ tags: ["nvme"] }, hosts)), ["site-tags"]);
  assert.deepEqual(codes(plan({ tags: ["ssd"] }, hosts, { replicas: 3 })), ["site-tags"]);
  assert.deepEqual(codes(plan({ cluster: "west" }, hosts)), ["site-cluster"]);
  assert.deepEqual(codes(plan({ tags: ["nvme"] }, hosts, { dropPlacement: true })), []);
});

it("only warns if a server did not respond, and says nothing without the system account", () => {
  const partial = plan({ tags: ["ssd"] }, hosts.slice(1));
  assert.equal(partial.action, "create");
  assert.match(partial.warnings.join(), /cannot verify the stream's placement/);
  const blind = plan({ tags: ["ssd"] }, []);
  assert.deepEqual([blind.action, blind.warnings], ["create", []]);
});

it("does not delete a stream that could not be put back, and has no objection to leaving it alone", () => {
  const live = { ...config, placement: { tags: ["nvme"] } };
  const target = { clustered: true, hosts, streams: [sketchStream({}, live)] };
  const codesWith = (options: Partial<RestoreOptions>) => codes(planOrders({ config: live, target, options }));
  assert.deepEqual(codesWith({ ifExists: "replace" }), ["site-tags"]);
  assert.deepEqual(codesWith({ ifExists: "replace", dropPlacement: true }), ["no-way-back"]);
  assert.deepEqual(codesWith({ ifExists: "skip" }), []);
  assert.deepEqual(codesWith({ ifExists: "fail" }), ["exists"]);
});
