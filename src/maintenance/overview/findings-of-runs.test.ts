import assert from "node:assert/strict";
import { it } from "node:test";
import type { Snapshot, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { findingsOfRuns } from "./findings-of-runs.ts";

const stream = { account: "APP", stream: "JOBS" };
const entryIn = (pack: string): StreamEntry =>
  ({ ...stream, takenAt: "2027-01-05T10:00:00.000Z", record: { pack, offset: 0, length: 1 } }) as StreamEntry;
const run = {
  finished: "2027-01-05T10:00:01.000Z",
  streams: [entryIn("backup")],
  unexpected: ["consumer-ahead", "consumers-missing"].map((code) => ({ ...stream, code, text: "" })),
} as unknown as Snapshot;

async function codesAfter(pack: string, { isSkipping }: { readonly isSkipping: boolean }): Promise<string[]> {
  return (await findingsOfRuns([run], [entryIn(pack)], async () => isSkipping)).map(({ code }) => code);
}

it("a skipping consumer is dropped only when a release has removed it from the record", async () => {
  const both = ["consumer-ahead", "consumers-missing"];
  assert.deepEqual(await codesAfter("release", { isSkipping: false }), ["consumers-missing"]);
  assert.deepEqual(await codesAfter("release", { isSkipping: true }), both);
  // An unchanged stream keeps its record, which need not list the consumer.
  assert.deepEqual(await codesAfter("backup", { isSkipping: false }), both);
});
