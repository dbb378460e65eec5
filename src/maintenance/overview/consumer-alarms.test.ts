import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchTime as time } from "../../../test/support/sketch-consumer.ts";
import { hintText } from "../../hints/hint.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Alarm, DraftAlarm } from "./alarm.ts";
import { consumerAlarms } from "./consumer-alarms.ts";
import { noFacts, type RepositoryFacts } from "./facts.ts";
import type { RepositoryOverview } from "./overview.ts";

const stream = { account: "APP", stream: "JOBS" };
const entry = (minute: number): StreamEntry => ({ ...stream, takenAt: time(minute), vanishedAt: null }) as StreamEntry;
const restore = (changes: Partial<RestoreRecord>): RestoreRecord =>
  ({ ...stream, action: "merge", at: time(12), ...changes }) as RestoreRecord;

function alarms(changes: Partial<RepositoryFacts>, losses: readonly Alarm[] = []): readonly DraftAlarm[] {
  const unexpected = [{ ...stream, code: "consumer-ahead", text: "a consumer is ahead", at: time(11) }] as const;
  const overview = { streams: [{ ...stream, isPresent: true }] } as unknown as RepositoryOverview;
  return consumerAlarms({ ...noFacts, streams: [entry(10)], unexpected, ...changes }, overview, losses);
}

describe("the alarm of a consumer that skips messages", () => {
  it("CU-05: lasts until an undo has moved the consumer, or a later backup finds nothing", () => {
    assert.match(hintText(alarms({})[0]?.hint ?? ""), /`relight undo APP\/JOBS`/);
    assert.equal(alarms({ restores: [restore({ action: "append" })] }).length, 1);
    assert.equal(alarms({ restores: [restore({ at: time(5), movedConsumers: ["worker"] })] }).length, 1);
    assert.deepEqual(alarms({ restores: [restore({ movedConsumers: ["worker"] })] }), []);
    assert.deepEqual(alarms({ streams: [entry(20)] }), []);
  });

  it("is not raised beside the alarm of the stream's loss", () => {
    assert.deepEqual(alarms({}, [{ ...stream, kind: "history" } as Alarm]), []);
  });
});
