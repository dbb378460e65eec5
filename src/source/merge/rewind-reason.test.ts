import assert from "node:assert/strict";
import { it } from "node:test";
import { findRewindReason, type GoBackReason, type RedeliveryCase } from "./rewind-reason.ts";

const usual = {
  pending: 10,
  keepOrder: false,
  startsAtFloors: false,
  isNew: false,
  mayBePurged: true,
  mayGetLateAcks: false,
};
const push = { deliver_subject: "jobs" };
const several = { filter_subjects: ["a", "b"] };

const cases: readonly (readonly [object, Partial<RedeliveryCase>, GoBackReason | undefined])[] = [
  [{ max_deliver: -1, backoff: [1e9] }, {}, undefined],
  [{}, { keepOrder: true }, "keep-order"],
  [{ ack_policy: "all" }, {}, "ack_policy"],
  [{ ack_policy: "none" }, {}, "ack_policy"],
  [{ max_deliver: 2 }, {}, "max_deliver"],
  [{ max_deliver: 3 }, {}, undefined],
  [{ max_ack_pending: 1 }, { pending: 1 }, "max_ack_pending"],
  [{ max_ack_pending: 9 }, {}, "max_ack_pending"],
  [{ max_ack_pending: 10, ...push }, {}, undefined],
  [{ max_ack_pending: 1_000, ...push }, { pending: 1_001 }, "max_ack_pending"],
  [{ max_ack_pending: 1_000 }, { pending: 20_000 }, undefined],
  [{ max_ack_pending: 1_000 }, { pending: 20_001 }, "too-many"],
  [{ mem_storage: true }, {}, "mem_storage"],
  [several, {}, "filter_subjects"],
  [several, { mayBePurged: false }, undefined],
  [{}, { startsAtFloors: true }, "restore"],
  [{}, { isNew: true }, "new-consumer"],
  [{}, { mayGetLateAcks: true }, "late-acks"],
];

it("MG-52: a consumer goes back where redeliveries could cost it a message or break its settings", () => {
  for (const [config, facts, reason] of cases) {
    const one = { ...usual, ...facts, config: { ack_policy: "explicit", ...config } };
    assert.equal(findRewindReason(one), reason, JSON.stringify(one));
  }
});
