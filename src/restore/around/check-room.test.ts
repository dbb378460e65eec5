import assert from "node:assert/strict";
import { it } from "node:test";
import { checkRemoved, type Room } from "./check-room.ts";

const roomOf = (config: object, first_seq: number, last_seq: number, bytes: number): Room =>
  ({
    info: {
      config: { name: "COPY", ...config },
      state: { first_seq, last_seq, bytes, messages: last_seq - first_seq + 1 },
    },
    fullSubjects: 0,
  }) as unknown as Room;

it("a copy that has dropped messages is named, also if it is no longer full", () => {
  const queue = { retention: "workqueue", max_msgs: 100 };
  assert.equal(checkRemoved(roomOf(queue, 1, 90, 900), roomOf(queue, 76, 170, 950)).faults?.length, 1);
  const sized = { max_bytes: 100_000 };
  assert.equal(checkRemoved(roomOf(sized, 1, 51, 94_000), roomOf(sized, 2, 101, 25_000)).faults?.length, 1);
});

it("a copy whose messages expire far below its limits is not", () => {
  const config = { max_msgs: 1_000, max_bytes: 1e6, max_age: 3e9 };
  assert.deepEqual(checkRemoved(roomOf(config, 1, 90, 900), roomOf(config, 76, 170, 950)), {});
});
