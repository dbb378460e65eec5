import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { apiFailure, ReadableServer } from "../../../test/support/readable-server.ts";
import {
  hour,
  placeIn,
  sequences,
  sketchEntry,
  sketchInfo,
  sketchRecord,
} from "../../../test/support/sketch-backup.ts";
import type { EarlierStream } from "../../repository/snapshots/stream-record.ts";
import { classifyKeys } from "./classify-keys.ts";
import type { StoreContext } from "./store-context.ts";

// Of 100 objects at hour 6, 15 were deleted by the last backup, and 60 by now.
const fall = {
  keys: 100,
  deleted: 15,
  lowest: 85,
  at: hour(10),
  backup: { record: placeIn("first"), takenAt: hour(6) },
};
const keyLevel = { keys: 85, markers: 15, error: 0, through: 100, usual: { keys: 100, since: hour(0) }, fall };

function classify({ canPin = true, canCount = true, pinnedAt = hour(4), expectPurges = ["OBJ_S2"] }) {
  const info = sketchInfo(1, 145, { name: "OBJ_S", subjects: ["$O.S.C.>", "$O.S.M.>"] });
  const responses = canCount ? [{ total: 40, state: { ...info.state, num_subjects: 140 } }] : [];
  const server = new ReadableServer();
  server.onRequest = () => responses.shift() ?? apiFailure(500, 10051);
  const context = {
    session: server.session,
    repository: { readRecord: async () => sketchRecord({ takenAt: hour(5) }) },
    run: { canPin: async () => canPin },
    restores: { since: () => [] },
    now: () => hour(12),
    expectPurges,
  } as unknown as StoreContext;
  const before = [{ record: placeIn("pin"), takenAt: pinnedAt } as EarlierStream];
  const last = { entry: sketchEntry(), record: sketchRecord({ stream: "OBJ_S", keyLevel, before }) };
  return classifyKeys(context, last, { info, live: sequences(1, 145), through: 145 });
}

describe("a mass deletion that spans several backups", () => {
  it("pins the backup from before its start", async () => {
    assert.partialDeepStrictEqual(await classify({}), {
      loss: { code: "messages-lost" },
      deletion: { keys: 60, upTo: 145, during: hour(10) },
      start: { record: placeIn("first"), packs: ["messages"], takenAt: hour(5), lastSeenAt: hour(6) },
    });
  });

  it("falls back to the last backup if that one may be pruned, or belongs to another loss", async () => {
    for (const situation of [{ canPin: false }, { pinnedAt: hour(5) }]) {
      const { start, deletion, loss } = await classify(situation);
      assert.deepEqual([start, deletion?.keys], [undefined, 45]);
      assert.match(loss?.text ?? "", /the first 15 cannot be restored/);
    }
  });

  it("is left to the next backup if the count fails, and is ignored if it is expected", async () => {
    assert.deepEqual(await classify({ canCount: false }), { level: keyLevel });
    assert.equal((await classify({ expectPurges: ["OBJ_S"] })).loss, undefined);
  });
});
