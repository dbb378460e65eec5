import assert from "node:assert/strict";
import { it } from "node:test";
import type { Session } from "../../jetstream/session.ts";
import { listedState, messagesThere } from "./live-messages.ts";

it("a server's list of deleted messages may be unsorted, and name one twice", () => {
  const state = { messages: 7, bytes: 0, first_seq: 1, first_ts: "", last_seq: 10, last_ts: "", consumer_count: 0 };
  assert.equal([...messagesThere({ ...state, deleted: [8, 4, 4, 5] })].join(" "), "1,3 6,7 9,10");
});

it("names a mirror that the server has corrupted", async () => {
  const state = { messages: 25, bytes: 0, first_seq: 1, first_ts: "", last_seq: 0, last_ts: "", consumer_count: 0 };
  const info = { config: { name: "M", mirror: { name: "O" } }, created: "", state };
  await assert.rejects(
    listedState({} as Session, { info, takenAt: "" }, () => ""),
    { code: "MIRROR_CORRUPT" },
  );
});
