import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { factsOfState } from "../formats/directory/archive-facts.ts";
import type { StreamConfig } from "../jetstream/api-types.ts";
import { hintFor } from "../jetstream/error-hints.ts";
import { parseServerVersion } from "../jetstream/server-version.ts";
import { unlimitedAccount } from "./plan/account-limits.ts";
import { planRestore } from "./plan/plan-restore.ts";
import type { RestorePlan, RestoreTarget } from "./plan/restore-plan.ts";

function plan(
  text: string,
  own: Partial<StreamConfig>,
  given: readonly object[],
  more?: Partial<RestoreTarget>,
): RestorePlan {
  const consumers = given.map((config, at) => ({ name: `c${at}`, config: { durable_name: `c${at}`, ...config } }));
  const version = parseServerVersion(text) ?? assert.fail();
  return planRestore(
    { config: { name: "S", ...own }, facts: factsOfState({}, consumers), expired: 0 },
    { version, clustered: false, account: unlimitedAccount, streams: [], missing: [], maxPayload: 1024, ...more },
    { ifExists: "fail" },
  );
}

describe("the plan of a restore", () => {
  it("makes room for more consumers than 2.15 allows by default", () => {
    const many = new Array<object>(1_001).fill({});
    assert.equal(plan("2.15.3", {}, many).config.max_consumers, 2 ** 31 - 1);
    assert.deepEqual(plan("2.15.3", {}, many.slice(1)).changes, []);
    assert.deepEqual(plan("2.14.6", {}, many).changes, []);
  });

  it("sends a field that it does not know only to a server that it does not know", () => {
    assert.match(plan("2.15.3", { max_msg: 5 }, []).changes.join(), /max_msg: removed/);
    assert.equal(plan("2.16.0", { max_msg: 5 }, []).config.max_msg, 5);
  });

  it("keeps to the limits of the account's tier", () => {
    const limits = { ...unlimitedAccount.limits, max_ack_pending: 10, storage_max_stream_bytes: 100 };
    const account = { ...unlimitedAccount, tiers: { R1: { ...unlimitedAccount, limits } } };
    const { refusals, consumerEdit } = plan("2.15.3", { max_bytes: 101 }, [{ max_ack_pending: 11 }], { account });
    assert.match(refusals[0]?.text ?? "", /allows at most 100 per stream/);
    assert.deepEqual(consumerEdit.change[0]?.fields, { max_ack_pending: 10 });
  });

  it("compares a copy with an origin that the same run restores", () => {
    const coming = new Map([["O", { name: "O", subjects: ["o.>"], max_msg_size: 100 }]]);
    const mirror = { name: "O" };
    assert.equal(plan("2.15.3", { mirror, max_msg_size: 99 }, [], { coming }).action, "refuse");
    assert.equal(plan("2.15.3", { mirror, max_msg_size: 99 }, []).action, "create");
    assert.equal(plan("2.9.25", { mirror: { ...mirror, filter_subject: "x" } }, [], { coming }).action, "refuse");
    const filtered = [{ filter_subject: "o.a" }, { filter_subject: "x" }];
    assert.deepEqual(plan("2.9.25", { mirror }, filtered, { coming }).expected.consumers, ["c0"]);
    assert.match(plan("2.9.25", { mirror }, filtered).warnings.join(), /until these streams exist: O/);
  });

  it("cannot see the server's own limits, so their errors name the setting", () => {
    const description = "error restoring consumer: consumer max request batch exceeds server limit of 5 (10125)";
    assert.match(hintFor({ err_code: 10062, description }) ?? "", /max_request_batch/);
  });
});
