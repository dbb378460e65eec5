import assert from "node:assert/strict";
import { it } from "node:test";
import * as fc from "fast-check";
import { isLong } from "../../../../test/support/tested-versions.ts";
import type { PassingMessage } from "../../../formats/message-batches.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { BucketContents, type KeptKeys } from "./bucket-contents.ts";
import { KeyComparison } from "./key-comparison.ts";
import { KeySelection } from "./key-selection.ts";
import { planKeys } from "./plan-keys.ts";

const headerBlocks = ["", "", "KV-Operation: DEL", "KV-Operation: PURGE", "Own: 1", "Nats-Msg-Id: 1", "Nats-TTL: 3s"];
const second = 1_000_000_000n;

const write = fc.record({
  key: fc.constantFrom("a.1", "a.2", "b", "c"),
  value: fc.constantFrom("", "x", "y"),
  header: fc.constantFrom(...headerBlocks),
  // A clock may stand still, or go back.
  laterBy: fc.constantFrom(1, 1, 1, 1, 0, -2),
});
/** Each place has some messages of one of two histories, as after a bucket was created again. */
const place = fc.record({
  isOther: fc.constantFrom(false, false, true),
  has: fc.array(fc.boolean(), { minLength: 12, maxLength: 12 }),
});
const scene = fc.record({
  histories: fc.tuple(fc.array(write, { maxLength: 12, size: "max" }), fc.array(write, { maxLength: 12 })),
  backups: fc.array(place, { maxLength: 3 }),
  beforeLoss: fc.integer({ min: 1, max: 3 }),
  live: place,
  moment: fc.option(fc.nat(12), { nil: undefined, freq: 2 }),
  deletedAfter: fc.option(fc.nat(8), { nil: undefined, freq: 2 }),
  isForeign: fc.boolean(),
  predatesBackup: fc.boolean(),
  patterns: fc.constantFrom([], [], ["a.*"], ["c"]),
});
type Scene = typeof scene extends fc.Arbitrary<infer Value> ? Value : never;

function messagesIn({ histories }: Scene, { isOther, has }: Scene["live"]): readonly PassingMessage[] {
  let seconds = 100;
  const all = histories[isOther ? 1 : 0].map(({ key, value, header, laterBy }, index) => {
    seconds += laterBy;
    return {
      sequence: index + 1,
      time: BigInt(seconds) * second,
      subject: Buffer.from(`$KV.B.${key}`),
      headers: Buffer.from(header && `NATS/1.0\r\n${header}\r\n\r\n`),
      payload: Buffer.from(value),
    };
  });
  return all.filter((_, index) => has[index]);
}

function planOf(given: Scene, isCompared: boolean): { readonly planned: object; readonly settled: number } {
  const { moment, deletedAfter, isForeign, predatesBackup } = given;
  const config = { name: "KV_B", allow_msg_ttl: true };
  const to = moment === undefined ? undefined : new Date((100 + moment) * 1_000);
  const deletions = deletedAfter === undefined ? [] : [{ after: deletedAfter, upTo: deletedAfter + 4 }];
  const situation = {
    to,
    deletions,
    isForeign,
    predatesBackup,
    selection: new KeySelection("key-value", given.patterns),
  };
  const isAfterLoss = (from: Scene["live"]): boolean => given.backups.indexOf(from) >= given.beforeLoss;
  const read = (from: Scene["live"], kept: KeptKeys | undefined): BucketContents => {
    const origin = { config, created: undefined, lastSequence: 12, takenAt: new Date(0).toISOString(), subjects: 3 };
    const contents = new BucketContents(
      "key-value",
      { ...origin, isAfterLoss: isAfterLoss(from) },
      to && BigInt(+to / 1_000) * second,
      kept,
    );
    for (const message of messagesIn(given, from)) contents.add(message);
    return contents;
  };
  using comparison = isCompared ? new KeyComparison(situation) : undefined;
  let backups = given.backups.map((backup) =>
    read(backup, comparison?.comparing(isAfterLoss(backup) ? "later backup" : "backup")),
  );
  let live = read(given.live, comparison?.comparing("live"));
  const { settled, differing, needsSecondPass, markers } = comparison?.conclude() ?? {};
  if (needsSecondPass) backups = given.backups.map((backup) => read(backup, comparison?.differing()));
  if (needsSecondPass && (differing?.live || live.newest.size > 0)) live = read(given.live, comparison?.differing());
  const info = { config, state: { bytes: 0, messages: 0 } } as unknown as StreamInfo;
  const { plan, warnings, refusals, writes } = planKeys({
    ...situation,
    kind: "key-value",
    info,
    live,
    backups,
    settled,
    markers,
    now: 108n * second,
    maxPayload: 1_000,
  });
  const values = writes.map(({ planned, old }) => [planned.key, old?.entry]).sort();
  return { planned: { plan, warnings, refusals, values }, settled: (settled?.unchanged ?? 0) + (settled?.newer ?? 0) };
}

it("KY-10: a plan from the keys that differ is the plan from all keys", async () => {
  let settled = 0;
  const property = fc.property(scene, (given) => {
    const compared = planOf(given, true);
    assert.deepEqual(compared.planned, planOf(given, false).planned);
    settled += compared.settled;
  });
  // This seed has a key with delete markers in both a bucket and its recreation.
  await fc.assert(property, isLong ? { numRuns: 200_000 } : { numRuns: 3_000, seed: -1_036_987_156 });
  assert.ok(settled > 1_000, `only ${settled} keys were left out`);
});

it("KY-10: that also holds if a pattern selects more keys than the first pass keeps", () => {
  const keys = Array.from({ length: 1_010 }, (_, index) => ({ key: `a.${index}`, value: "x", header: "", laterBy: 1 }));
  for (const lostIndex of [-1, 0, 1_005]) {
    const given = {
      histories: [keys, []],
      backups: [{ isOther: false, has: keys.map(() => true) }],
      beforeLoss: 1,
      live: { isOther: false, has: keys.map((_, index) => index !== lostIndex) },
      patterns: ["a.*"],
    } as unknown as Scene;
    const compared = planOf(given, true);
    assert.deepEqual(compared.planned, planOf(given, false).planned);
    assert.equal(compared.settled, lostIndex < 0 ? 1_010 : 1_009);
  }
});
