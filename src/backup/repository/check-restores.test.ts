import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ReadableServer } from "../../../test/support/readable-server.ts";
import {
  hour,
  sequences,
  sketchEntry,
  sketchInfo,
  sketchRecord,
  sketchRestore,
} from "../../../test/support/sketch-backup.ts";
import { type RestoreRecord, restoredState, restoresSince } from "../../repository/restores/restore-records.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { checkRestores } from "./check-restores.ts";
import type { RestoreWatch } from "./restore-watch.ts";

interface Situation {
  readonly restores?: readonly Partial<RestoreRecord>[];
  readonly entry?: Partial<StreamEntry>;
  /** The live stream has the messages from this sequence up to 100. */
  readonly first?: number;
  readonly created?: string;
  readonly isContinued?: boolean;
  readonly expectPurges?: readonly string[];
}

const after = restoredState(sketchInfo());

function check({
  restores = [{}],
  entry,
  first = 1,
  created = hour(0),
  isContinued = true,
  expectPurges = [],
}: Situation) {
  const since = restoresSince(restores.map((fields) => sketchRestore({ after, ...fields })));
  const context = {
    session: new ReadableServer().session,
    restores: { since } as RestoreWatch,
    expectPurges,
    now: () => hour(12),
  };
  const current = { info: { ...sketchInfo(first), created }, live: sequences(first, 100), isContinued };
  return checkRestores(context, { entry: sketchEntry(entry), record: sketchRecord() }, current);
}

describe("the verdict on a recorded restore", () => {
  const elsewhere = [{ site: ["west"] }];
  const otherMessages = { after: { ...after, firstTime: hour(2), lastTime: hour(3) } };
  const twoLosses = { beforeLosses: [hour(6), hour(4)] };
  const drained = { first: 101, expectPurges: ["S"] };
  const cases: readonly (readonly [string, string, Situation])[] = [
    ["confirmed", "the stream matches it", {}],
    ["none", "there is none", { restores: [] }],
    ["none", "it went to another site", { restores: elsewhere }],
    ["confirmed", "renamed servers have a recreated stream", { restores: elsewhere, created: hour(11) }],
    ["confirmed", "renamed servers have a vanished stream", { restores: elsewhere, entry: { vanishedAt: hour(10) } }],
    ["confirmed", "renamed servers have a rewritten stream", { restores: elsewhere, isContinued: false }],
    [
      "confirmed",
      "only a later one went to another site",
      { restores: [{}, { site: ["west"], ...otherMessages }], isContinued: false },
    ],
    [
      "none",
      "it went to another site, and this stream lacks messages",
      { restores: elsewhere, isContinued: false, first: 50 },
    ],
    ["none", "the stream has other messages", { restores: [otherMessages], entry: twoLosses }],
    [
      "lost",
      "it undid a loss, but the stream has other messages",
      { restores: [{ ...otherMessages, undoes: [hour(5), hour(4)] }], entry: twoLosses },
    ],
    ["none", "old messages go beyond its end", { restores: [{ after: { ...after, lastSequence: 99 } }] }],
    [
      "none",
      "it left an empty stream with later sequences",
      { restores: [{ after: { ...after, messages: 0, lastSequence: 200 }, undoes: [hour(4)] }], entry: twoLosses },
    ],
    ["confirmed", "fewer than a tenth of its messages are gone", { first: 10 }],
    ["lost", "a tenth of its messages are gone", { first: 11 }],
    ["confirmed", "its stream was drained as expected", drained],
    [
      "none",
      "a later stream was drained",
      { ...drained, created: hour(12), restores: [{ after: { ...after, lastSequence: 90 } }] },
    ],
    [
      "confirmed",
      "only the creation time is left to compare",
      { ...drained, created: hour(11), restores: [{ after: { ...after, lastSequence: 90 } }] },
    ],
  ];
  for (const [kind, name, situation] of cases) {
    it(`is "${kind}" if ${name}`, async () => assert.equal((await check(situation)).kind, kind));
  }

  it("covers only the restores since the last replacement, and names the last one that rewrote the stream", async () => {
    const actions = ["create", "replace", "merge", "append"] as const;
    const result = await check({ restores: actions.map((action) => ({ action, isElsewhere: true })) });
    assert.ok(result.kind === "confirmed");
    assert.deepEqual(
      result.all.map(({ action }) => action),
      actions.slice(1),
    );
    assert.partialDeepStrictEqual(result.last, { action: "merge", isElsewhere: false });
  });
});
