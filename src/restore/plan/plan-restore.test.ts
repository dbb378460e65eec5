import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { account, config, planOrders } from "../../../test/support/plan-orders.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { RestoreOptions } from "./restore-plan.ts";

const stream = (name: string, subjects: readonly string[]): StreamInfo => ({
  config: { name, subjects },
  created: "2026-01-01T00:00:00Z",
  state: {
    messages: 1,
    bytes: 500_000,
    first_seq: 1,
    first_ts: "",
    last_seq: 1,
    last_ts: "",
    consumer_count: 0,
  },
});

/** Codes of the refusals. Without any, the restore is allowed. */
function refused(change: Parameters<typeof planOrders>[0]): string[] {
  const made = planOrders(change);
  assert.equal(made.action === "refuse", made.refusals.length > 0);
  for (const { hint } of made.refusals) assert.ok(hint.length > 0);
  return made.refusals.map(({ code }) => code);
}

describe("the plan of a restore", () => {
  it("creates the stream if there is no refusal", () => {
    const made = planOrders({});
    assert.equal(made.action, "create");
    assert.deepEqual(made.changes, []);
    assert.equal(made.expected.atLeast, 100);
    assert.equal(made.route, "as-is");
  });

  it("follows --if-exists for an existing stream", () => {
    const streams = [stream("ORDERS", ["orders.>"])];
    assert.deepEqual(refused({ target: { streams } }), ["exists"]);
    assert.equal(planOrders({ target: { streams }, options: { ifExists: "skip" } }).action, "skip");
    assert.equal(planOrders({ target: { streams }, options: { ifExists: "replace" } }).action, "replace");
    assert.deepEqual(refused({ target: { missing: ["ORDERS"] }, options: { ifExists: "replace" } }), ["offline"]);
  });

  it("converts archives that the server would not read correctly, and refuses only if no archive can work", () => {
    const route = (given: Parameters<typeof planOrders>[0]): string => {
      const made = planOrders(given);
      assert.deepEqual(made.refusals, []);
      return made.route;
    };
    for (const version of ["2.9.25", "2.10.26", "2.12.8", "2.14.6"]) {
      assert.equal(route({ facts: { format: "v2" }, version }), "as-v1", "older servers cannot read v2");
    }
    assert.equal(
      route({ facts: { resurrects: 3 }, version: "2.9.25" }),
      "as-v1",
      "2.9 would bring deleted messages back",
    );
    assert.equal(route({ facts: { resurrects: 3 }, version: "2.10.26" }), "as-is");
    assert.equal(route({ facts: { trailingZeros: true }, version: "2.14.6" }), "as-v1");
    assert.equal(route({ facts: { trailingZeros: true }, version: "2.10.26" }), "as-is");
    const inside = { name: "OTHER", created: "2026-01-01T00:00:00Z", config: { name: "OTHER" } };
    assert.equal(route({ facts: { inside } }), "as-v1", "a v1 archive has the old name inside");
    assert.equal(route({ facts: { messages: 0, lastSequenceBefore210: 0 }, version: "2.9.25" }), "as-v1");
    assert.equal(route({ facts: { messages: 0 }, version: "2.9.25" }), "as-v1", "a record that says so is not read");
    const far = { lastSequence: 10, lastSequenceBefore210: 10, streamLastSequence: 2_000 };
    assert.deepEqual(refused({ facts: far, version: "2.9.25" }), ["sequences-restart"]);
    assert.equal(route({ facts: { ...far, streamLastSequence: 500 }, version: "2.9.25" }), "as-v1");
  });

  it("renames a stream without overlapping subjects, and finds a free name for side-by-side", () => {
    const original = stream("ORDERS", ["orders.>"]);
    const renamed = planOrders({ options: { as: "CHECK" } });
    assert.deepEqual([renamed.stream, renamed.config.subjects, renamed.action], ["CHECK", ["orders.>"], "create"]);
    const beside = planOrders({ options: { as: "CHECK" }, target: { streams: [original] } });
    assert.deepEqual([beside.stream, beside.config.subjects, beside.refusals], ["CHECK", undefined, []]);
    assert.match(beside.changes.join(), /no subjects, because they would overlap with stream "ORDERS"/);
    const taken = [original, stream("ORDERS_restored", ["other"])];
    assert.equal(
      planOrders({ options: { ifExists: "side-by-side" }, target: { streams: taken } }).stream,
      "ORDERS_restored_2",
    );
    assert.equal(planOrders({ options: { ifExists: "side-by-side" } }).stream, "ORDERS");
    const both = { as: "ORDERS", ifExists: "side-by-side" } as const;
    assert.deepEqual(refused({ options: both, target: { streams: [original] } }), ["exists"]);
  });

  it("leaves out consumers with invalid names, and fields that this server does not know", () => {
    const consumers = [
      { name: "a/b", config: {} },
      { name: "groups", config: { priority_groups: ["g"] } },
    ];
    const made = planOrders({ facts: { consumers }, version: "2.10.26" });
    assert.deepEqual([made.route, made.expected.consumers, made.refusals], ["as-v1", ["groups"], []]);
    assert.deepEqual(
      made.consumerEdit.leaveOut.map(({ name }) => name),
      ["a/b"],
    );
    assert.deepEqual(made.consumerEdit.change, [{ name: "groups", fields: { priority_groups: null } }]);
    assert.deepEqual(made.consumerEdit.dropFields, ["priority_groups"]);
    assert.match(made.warnings.join("\n"), /"a\/b" is skipped: invalid consumer name/);
  });

  it("refuses memory storage for an archive that would give an empty stream", () => {
    assert.deepEqual(refused({ config: { storage: "memory" }, version: "2.15.1" }), ["memory-storage"]);
    const v2 = { facts: { format: "v2" }, config: { storage: "memory" }, version: "2.15.1" } as const;
    assert.deepEqual(refused(v2), []);
    assert.equal(planOrders(v2).route, "as-is");
  });

  it("refuses several replicas on a standalone server, unless --replicas 1 is set", () => {
    assert.deepEqual(refused({ config: { num_replicas: 3 } }), ["replicas"]);
    assert.deepEqual(refused({ config: { num_replicas: 3 }, target: { clustered: true } }), []);
    const made = planOrders({ config: { num_replicas: 3 }, options: { replicas: 1 } });
    assert.equal(made.action, "create");
    assert.deepEqual(made.changes, ["num_replicas: 3 → 1"]);
  });

  it("warns that a recreated bucket reuses revisions, unless it is merged or renamed", () => {
    const warns = (options: Partial<RestoreOptions>): boolean =>
      planOrders({ config: { name: "KV_conf", subjects: ["$KV.conf.>"] }, options }).warnings.some((warning) =>
        warning.includes("revision numbers"),
      );
    assert.deepEqual([warns({}), warns({ ifExists: "merge" }), warns({ as: "KV_copy" })], [true, false, false]);
  });

  it("refuses subjects of another stream", () => {
    assert.deepEqual(refused({ target: { streams: [stream("A", ["orders.new"])] } }), ["subjects"]);
    assert.deepEqual(refused({ target: { streams: [stream("A", ["other.>"])] } }), []);
  });

  it("refuses to exceed the limits of the account, and subtracts the size of a replaced stream", () => {
    const limits = { max_memory: -1, max_storage: 1_200_000, max_streams: 1, max_consumers: -1 };
    const used = { ...account, storage: 500_000, streams: 1, limits };
    assert.deepEqual(refused({ target: { account: used } }), ["account-storage", "account-streams"]);
    const streams = [stream("ORDERS", ["orders.>"])];
    assert.deepEqual(refused({ target: { account: used, streams }, options: { ifExists: "replace" } }), []);
  });

  it("warns how many messages max_age would remove, and refuses if it would remove all", () => {
    const old = { max_age: 3_600_000_000_000 };
    assert.deepEqual(refused({ config: old, source: { expired: 100 } }), ["max-age"]);
    const some = planOrders({ config: old, source: { expired: 40 } });
    assert.equal(some.action, "create");
    assert.match(some.warnings.join(), /delete 40 of 100 messages/);
    assert.equal(some.expected.atLeast, 60);
    const lifted = planOrders({ config: old, source: { expired: 0 }, options: { liftMaxAge: true } });
    assert.equal(lifted.config.max_age, 0);
  });

  it("leaves out first_seq if it would empty the stream, and reports it", () => {
    const on210 = planOrders({ config: { first_seq: 1 }, version: "2.10.26" });
    assert.ok(!("first_seq" in on210.config));
    assert.match(on210.changes.join(), /first_seq: removed \(1 /);
    assert.equal(planOrders({ config: { first_seq: 1 }, version: "2.14.6" }).config.first_seq, 1);
    assert.ok(!("first_seq" in planOrders({ config: { first_seq: 2 }, version: "2.14.6" }).config));
  });

  it("sends only fields that the server knows, and lists the others", () => {
    const newer = { allow_msg_counter: true, allow_batched: false, metadata: { "_nats.level": "2", team: "a" } };
    const made = planOrders({ config: newer, version: "2.11.11" });
    assert.ok(!("allow_msg_counter" in made.config));
    assert.ok(!("allow_batched" in made.config));
    assert.deepEqual(made.config.metadata, { team: "a" });
    assert.equal(made.changes.length, 1);
    assert.match(made.changes.join(), /allow_msg_counter: removed/);
  });

  it("converts archives of 2.15 to v1 for a standalone server, unless gaps are huge", () => {
    const v2 = { facts: { format: "v2" }, version: "2.15.1" } as const;
    assert.equal(planOrders(v2).route, "as-v1");
    assert.equal(planOrders({ ...v2, target: { clustered: true } }).route, "as-is");
    assert.equal(planOrders({ ...v2, facts: { format: "v2", largestGap: 5_000_000_000 } }).route, "as-is");
  });

  it("rewrites a v1 archive if only its index knows the deleted messages, except from 2.9 to 2.9", () => {
    assert.equal(planOrders({}).route, "as-is");
    assert.equal(planOrders({ facts: { needsIndex: true } }).route, "as-v1");
    assert.equal(planOrders({ facts: { needsIndex: true }, target: { clustered: true } }).route, "as-v1");
    assert.equal(planOrders({ facts: { needsIndex: true }, version: "2.9.25" }).route, "as-is");
  });

  it("refuses sources that the server would copy differently", () => {
    const transforms = [{ src: "a.>", dest: "b.>" }];
    const sourced = { sources: [{ name: "A", subject_transforms: transforms }] };
    const on29 = planOrders({ config: sourced, version: "2.9.25" });
    assert.deepEqual(
      on29.refusals.map(({ code }) => code),
      ["source-fields"],
    );
    assert.match(on29.refusals[0]?.text ?? "", /sources\.subject_transforms/);
    assert.deepEqual(planOrders({ config: sourced, version: "2.10.26" }).refusals, []);
    assert.deepEqual(planOrders({ options: { config }, config: sourced, version: "2.9.25" }).refusals, []);
  });

  it("warns about consumers that would receive other messages, and sources that are copied again", () => {
    const both = { durable_name: "both", filter_subjects: ["a", "b"], metadata: { "_nats.level": "1" } };
    const consumers = [{ name: "both", config: both }];
    const warnings = planOrders({ facts: { consumers }, version: "2.9.25" }).warnings.join();
    assert.match(warnings, /"both": filter_subjects .* all subjects/);
    assert.deepEqual(planOrders({ facts: { consumers }, version: "2.10.26" }).warnings, []);
    const sources = { config: { sources: [{ name: "A" }] }, target: { clustered: true } };
    assert.match(planOrders({ ...sources, version: "2.15.1" }).warnings.join(), /re-copies all its messages/);
    assert.match(
      planOrders({ ...sources, version: "2.15.1" }).warnings.join(),
      /Restore the stream and its sources in one run/,
    );
    assert.doesNotMatch(
      planOrders({ ...sources, version: "2.14.6" }).warnings.join(),
      /re-cop(y|ies) all its messages/,
    );
    // The archives for such streams cannot contain the positions in the sources.
    const memory = { config: { ...sources.config, storage: "memory" as const }, facts: { format: "v2" as const } };
    const gap = { config: sources.config, facts: { format: "v2" as const, largestGap: 2_000_000 } };
    for (const target of [{ clustered: true }, { clustered: false }]) {
      const told = [memory, gap].map((one) => planOrders({ ...one, target, version: "2.15.1" }).warnings.join());
      assert.match(told[0] ?? "", /re-copy all its messages.* pass --storage file/);
      assert.match(told[1] ?? "", /very large sequence gaps.* re-copy all its messages/);
      assert.doesNotMatch(told.join(), /sources in one run/);
    }
  });

  it("expects fewer messages if acknowledgements, limits or TTLs remove them", () => {
    const work = planOrders({ config: { retention: "workqueue" }, facts: { acknowledged: 7 } });
    assert.equal(work.expected.atLeast, 93);
    assert.equal(planOrders({ facts: { ttlMessages: 5 } }).expected.atLeast, 95);
    assert.equal(planOrders({ config: { max_msgs: 10 } }).expected.atLeast, 10);
    const tighter = { ...config, max_bytes: 100 };
    assert.equal(planOrders({ options: { config: tighter } }).expected.atLeast, 0);
  });
});

it("MG-55: the plan of a work queue says which finished jobs it keeps or hands out again", () => {
  const queue = { ...config, retention: "workqueue" } as const;
  const source = { acknowledged: 60 };
  assert.match(
    planOrders({ source, options: { config: queue } }).warnings.join(),
    /retain 60 completed jobs.*up to 40 jobs/,
  );
  assert.deepEqual(planOrders({ config: queue }).warnings, [
    "the work queue will deliver up to 100 jobs. Jobs that were completed after the backup will be delivered again",
  ]);
  assert.deepEqual(planOrders({ source }).warnings, []);
});

describe("a consumer that has had no delivery", () => {
  const changesOf = (deliver_policy: string, deliveries: number, version: string, clustered = true) => {
    const delivered = { consumer_seq: deliveries, stream_seq: 0 };
    const state = { delivered, ack_floor: delivered, pending: 0 };
    const consumers = [{ name: "C", config: { durable_name: "C", ack_policy: "explicit", deliver_policy }, state }];
    return planOrders({ facts: { consumers }, target: { clustered }, version }).consumerEdit.change;
  };

  it("keeps its start and its policy in a cluster before 2.15", () => {
    for (const policy of ["new", "last"])
      assert.deepEqual(changesOf(policy, 0, "2.10.26"), [{ name: "C", fields: {}, keepsStart: true }]);
  });

  it("keeps a position before its start sequence in a cluster before 2.15", () => {
    const keepsStart = (stream_seq: number) => {
      const delivered = { consumer_seq: 0, stream_seq };
      const config = {
        durable_name: "C",
        ack_policy: "explicit",
        deliver_policy: "by_start_sequence",
        opt_start_seq: 3,
      };
      const consumers = [{ name: "C", config, state: { delivered, ack_floor: delivered, pending: 0 } }];
      const plan = planOrders({ facts: { consumers }, target: { clustered: true }, version: "2.10.26" });
      return plan.consumerEdit.change[0]?.keepsStart;
    };
    assert.deepEqual([0, 1, 2].map(keepsStart), [true, true, undefined]);
  });

  it("is not changed where it would start at the same message", () => {
    assert.deepEqual(changesOf("all", 0, "2.10.26"), []);
    assert.deepEqual(changesOf("new", 1, "2.10.26"), []);
    assert.deepEqual(changesOf("new", 0, "2.10.26", false), []);
    assert.deepEqual(changesOf("new", 0, "2.15.1"), []);
  });
});

describe("a live stream", () => {
  const live = stream("ORDERS", ["orders.>"]);
  const streams = [live];

  it("keeps its name while it does not respond, and against a side-by-side restore", () => {
    assert.deepEqual(refused({ target: { missing: ["ORDERS"] } }), ["exists"]);
    assert.deepEqual(refused({ target: { missing: ["ORDERS_2"] } }), []);
    const target = { streams: [stream("TAKEN", ["taken"])] };
    assert.deepEqual(refused({ target, options: { ifExists: "side-by-side", as: "TAKEN" } }), ["exists"]);
  });

  it("is not replaced by a backup that has expired, even in a restore of many streams", () => {
    const expired = { config: { max_age: 3600e9 }, source: { expired: 100 } };
    for (const scope of [{ isOfMany: true }, { withOrigins: true }]) {
      const options = { ifExists: "replace", ...scope } as const;
      assert.deepEqual(refused({ ...expired, options, target: { streams } }), ["max-age"]);
      assert.deepEqual(refused({ ...expired, options }), []);
    }
  });

  it("is neither replaced nor merged if the restore would be rejected", () => {
    for (const ifExists of ["replace", "merge"] as const)
      assert.equal(
        planOrders({ config: { num_replicas: 3 }, target: { streams }, options: { ifExists } }).action,
        "refuse",
      );
  });

  it("needs a possible rollback, unless it is itself left over from an interrupted restore", () => {
    const cluster = { replicas: [{ name: "n2" }, { name: "n3", offline: true }] };
    const refusalsWithLeftover = (name: string, ifExists: "replace" | "skip") =>
      refused({
        version: "2.11.11",
        target: {
          streams: [{ ...live, cluster } as unknown as StreamInfo],
          halfMade: [{ name, of: name, kind: "half-made" }],
        },
        options: { ifExists },
      });
    assert.deepEqual(refusalsWithLeftover("ORDERS_2", "replace"), ["no-way-back"]);
    assert.deepEqual(refusalsWithLeftover("ORDERS", "replace"), []);
    assert.deepEqual(refusalsWithLeftover("ORDERS_2", "skip"), []);
    assert.deepEqual(refusalsWithLeftover("ORDERS", "skip"), ["half-made"]);
  });
});
