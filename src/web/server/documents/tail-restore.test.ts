import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ago, backedUp, now, sketchFacts } from "../../../../test/support/sketch-overview.ts";
import type { RestoreRecord } from "../../../repository/restores/restore-records.ts";
import type { StreamEntry } from "../../../repository/snapshots/snapshot.ts";
import { overviewDocument } from "./overview-document.ts";

const fullBackupAt = ago(10);
const tailRestore: RestoreRecord = {
  account: "APP",
  stream: "ORDERS",
  action: "create",
  at: ago(8),
  backups: [],
  undoes: [],
  isElsewhere: false,
  returned: 51,
  after: { created: ago(8), messages: 51, lastSequence: 100, lastTime: ago(11) },
  compared: [{ backups: [fullBackupAt], missing: 49, isPart: true, tail: { firstSequence: 50, lastTime: ago(11) } }],
};
const afterTailRestore = backedUp("ORDERS", ago(1), { beforeLosses: [fullBackupAt] });

const purged = (stream: string, earlierLosses: readonly string[] = []): StreamEntry =>
  backedUp(stream, ago(1), {
    beforeLosses: [ago(5), ...earlierLosses],
    losses: [{ backupAt: ago(5), seenAt: ago(3), detectedAt: ago(3), kind: "messages-lost", text: "it was purged" }],
  });

function statusOf(...streams: readonly StreamEntry[]) {
  const document = overviewDocument({
    facts: sketchFacts(streams, { restores: [tailRestore] }),
    now,
    address: "/backups/nats",
    trouble: undefined,
    histories: { since: "", pointsOf: () => [], bytesOf: () => null },
  });
  return {
    ...document,
    alarmStates: document.alarms.map(({ code, state }) => [code, state]),
    streamStates: document.streams.map(({ state }) => state),
  };
}

describe("a tail restore", () => {
  it("is a warning, and keeps the id and the kind of its alarm", () => {
    const { state, alarms, alarmStates, streamStates } = statusOf(afterTailRestore);
    assert.deepEqual([state, alarmStates, streamStates], ["late", [["tail", "late"]], ["late"]]);
    assert.deepEqual([alarms[0]?.id, alarms[0]?.kind], [`tail APP/ORDERS ${tailRestore.at}`, "history"]);
  });

  it("does not hide a later loss in the same stream", () => {
    const { state, alarmStates, streamStates } = statusOf(purged("ORDERS", [fullBackupAt]));
    assert.deepEqual([state, streamStates], ["wrong", ["wrong"]]);
    assert.deepEqual(alarmStates, [
      ["messages-lost", "wrong"],
      ["tail", "late"],
    ]);
  });

  it("is not counted as data loss next to another stream's loss", () => {
    const { state, streamStates, headline } = statusOf(afterTailRestore, purged("PAYMENTS"));
    assert.deepEqual([state, streamStates], ["wrong", ["late", "wrong"]]);
    assert.match(headline[0] ?? "", /PAYMENTS/);
  });

  it("does not hide a missed RPO", () => {
    const { state, streamStates } = statusOf(afterTailRestore, backedUp("VITAL", ago(60)));
    assert.deepEqual([state, streamStates], ["wrong", ["late", "wrong"]]);
  });
});
