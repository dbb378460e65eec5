import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { readStoredAlarms, type StoredAlarms, storedAlarms } from "./stored-alarms.ts";

describe("stored alarms", () => {
  it("keep their released field, also in messages that have not arrived", () => {
    const about = {
      id: "1",
      kind: "damaged",
      account: null,
      stream: null,
      text: "x",
      until: null,
      since: "y",
    } as const;
    const alarm = { ...about, cure: "Verify." };
    const stored: StoredAlarms = {
      lasting: [alarm],
      ended: [alarm],
      unsent: { "webhook 0": [{ began: [alarm], ended: [alarm] }] },
    };
    const read = readStoredAlarms(stored);
    assert.deepEqual(read.unsent?.["webhook 0"]?.[0]?.began, [{ ...about, hint: "Verify." }]);
    assert.deepEqual(storedAlarms(read), stored);
  });
});
