import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { AccountInfo, StreamInfo } from "../../../jetstream/api-types.ts";
import { unlimitedAccount } from "../../plan/account-limits.ts";
import { checkAccount, checkCapacity, checkRemoved, type Room } from "./check-capacity.ts";

const roomOf = (config: object, first_seq: number, last_seq: number, bytes: number): Room =>
  ({
    info: {
      config: { name: "COPY", ...config },
      ts: "2026-12-18T03:10:00Z",
      state: { first_seq, last_seq, bytes, messages: last_seq - first_seq + 1 },
    },
    fullSubjects: 0,
  }) as unknown as Room;

it("a copy that has dropped messages is named, also if it is no longer full", () => {
  const queue = { retention: "workqueue", max_msgs: 100 };
  assert.equal(checkRemoved(roomOf(queue, 1, 90, 900), roomOf(queue, 76, 170, 950)).faults?.length, 1);
  const [fault] = checkRemoved(roomOf(queue, 1, 90, 900), roomOf(queue, 76, 170, 950)).faults ?? [];
  assert.match(fault?.hint ?? "", /relight undo COPY --at 2026-12-18T03:10:00Z$/);
  const sized = { max_bytes: 100_000 };
  assert.equal(checkRemoved(roomOf(sized, 1, 51, 94_000), roomOf(sized, 2, 101, 25_000)).faults?.length, 1);
});

it("a copy whose messages expire far below its limits is not", () => {
  const config = { max_msgs: 1_000, max_bytes: 1e6, max_age: 3e9 };
  assert.deepEqual(checkRemoved(roomOf(config, 1, 90, 900), roomOf(config, 76, 170, 950)), {});
});

describe("the account's room after an undo", () => {
  it("is wrong once a usual message no longer fits, and unknown if it cannot be read", () => {
    const info = { config: { name: "S" }, state: { messages: 10, bytes: 1_000 } } as unknown as StreamInfo;
    const using = (storage: number): AccountInfo => ({
      ...unlimitedAccount,
      storage,
      limits: { ...unlimitedAccount.limits, max_storage: 2_000 },
    });
    assert.equal(checkAccount(using(0), using(1_950), info).faults?.length, 1);
    assert.deepEqual(checkAccount(using(0), using(1_900), info), {});
    assert.deepEqual(checkAccount(using(1_950), using(1_950), info), {});
    assert.match(checkAccount(using(0), undefined, info).notes?.join() ?? "", /cannot check/);
  });
});

it("a stream with one large message that has grown to its limit was not full before", () => {
  const config = { discard: "new", max_bytes: 4_000 };
  assert.equal(checkCapacity(roomOf(config, 1, 6, 3_566), roomOf(config, 1, 7, 3_881)).faults?.length, 1);
  assert.deepEqual(checkCapacity(roomOf(config, 1, 7, 3_881), roomOf(config, 1, 7, 3_881)), {});
});

it("does not blame an append for what other publishers have sent", () => {
  const queue = { name: "Q", retention: "workqueue", max_msgs: 100 } as const;
  const busy = checkRemoved(roomOf(queue, 1, 2, 20), roomOf(queue, 500, 501, 20), { messages: 20 });
  assert.deepEqual([busy.faults, busy.notes?.length], [undefined, 1]);
  const last = { name: "L", max_msgs_per_subject: 3 };
  const before = roomOf(last, 1, 3, 30);
  const now = { ...roomOf(last, 5, 8, 40), fullSubjects: 1, full: ["beat"] };
  assert.deepEqual(checkRemoved(before, now, { subjects: new Set(["order"]) }), {});
  assert.equal(checkRemoved(before, now, { subjects: new Set(["beat"]) }).faults?.length, 1);
});
