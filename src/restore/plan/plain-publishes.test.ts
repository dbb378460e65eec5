import assert from "node:assert/strict";
import { it } from "node:test";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { parseServerVersion, type ServerVersion } from "../../jetstream/server-version.ts";
import { plainPublishesWarnings, planPlainPublishes, type SubjectAccess } from "./plain-publishes.ts";

function plan(settings: Partial<StreamConfig>, access: Partial<SubjectAccess> = {}, version = "2.12.8"): string {
  const config = { name: "S", subjects: ["s.>"], ...settings };
  const target = {
    version: parseServerVersion(version) as ServerVersion,
    access: { isRemote: false, permissions: undefined, ...access },
  };
  const planned = planPlainPublishes(config, target);
  return [planned.method, ...plainPublishesWarnings(planned, config)].join(": ");
}

it("SW-08: a plan says where subscribers will receive plain publishes twice", () => {
  assert.equal(plan({}), "store");
  for (const settings of [{ subjects: [] }, { sealed: true }]) assert.equal(plan(settings), "none");
  const twice = /^republish: .* core NATS subscribers will receive them twice$/;
  assert.match(plan({ num_replicas: 3 }), twice);
  assert.match(plan({ subject_transform: { src: "s.>", dest: "t.>" } }), twice);
  assert.match(plan({}, {}, "2.9.25"), twice);
  assert.match(plan({}, { permissions: { publish: { allow: ["s.>"] } } }), twice);
  assert.match(plan({ num_replicas: 3, no_ack: true }), /Requests will not be repeated/);
});

it("SW-08: a plan says why plain publishes will be lost", () => {
  assert.match(plan({}, { isRemote: true }), /^store: .* may be lost, .* another JetStream domain/);
  assert.match(plan({ storage: "memory" }, {}, "2.9.25"), /^lose: .* older than 2.10/);
  for (const subscribe of [{ allow: ["_INBOX.>"] }, { allow: ["s.*"] }, { deny: ["s.secret"] }])
    assert.match(plan({}, { permissions: { subscribe } }), /^lose: .* may not subscribe to "s.>"/);
  const permissions = { publish: { allow: ["$JS.>", "_RELIGHT.>"] }, subscribe: { allow: ["s.>"] } };
  assert.equal(plan({}, { permissions }), "store");
  assert.match(plan({ num_replicas: 3 }, { permissions }), /^lose: .* may not publish to "s.>"/);
});
