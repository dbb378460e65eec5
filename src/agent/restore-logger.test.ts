import assert from "node:assert/strict";
import { it } from "node:test";
import { noFacts } from "../maintenance/overview/facts.ts";
import type { RestoreRecord } from "../repository/restores/restore-records.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import { RestoreLogger } from "./restore-logger.ts";

const timeAt = (hour: number): string => new Date(hour * 3_600_000).toISOString();
const restoreOf = (stream: string, hour: number): RestoreRecord =>
  ({
    account: "APP",
    stream,
    at: timeAt(hour),
    action: "create",
    returned: 1,
    after: { messages: 1 },
  }) as RestoreRecord;

it("tells a restore once, also if it comes back into view, and none that a backup has followed", () => {
  const lines: string[] = [];
  const news = new RestoreLogger((_kind, text) => void lines.push(text));
  const streams = [{ account: "APP", stream: "NEW", takenAt: timeAt(2), vanishedAt: null } as StreamEntry];
  const old = restoreOf("OLD", 1);
  const fresh = restoreOf("NEW", 3);
  for (const restores of [[restoreOf("COPY", 3)], [fresh], [], [old, fresh]])
    news.tell({ ...noFacts, streams, restores });
  assert.deepEqual(
    lines.map((line) => line.split(" ")[0]),
    ["APP/COPY", "APP/NEW"],
  );
});
