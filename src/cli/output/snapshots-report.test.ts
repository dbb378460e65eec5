import assert from "node:assert/strict";
import { it } from "node:test";
import type { ListedSnapshot } from "../../maintenance/inspect/list-snapshots.ts";
import { renderSnapshots } from "./snapshots-report.ts";

const plain: ListedSnapshot = {
  id: "20261218T031506.944Z-70a5b1b0",
  finished: "2026-12-18T03:15:06.944Z",
  streams: 1_200,
  addedBytes: 512_000_000,
  expiredStreams: 0,
  repeatedStreams: 0,
  unexpected: [],
  differing: [],
  isSetAside: false,
};
const annotated = { ...plain, expiredStreams: 12, differing: ["APP/ORDERS", "APP/PAYMENTS"] };
const sharded = { ...annotated, shard: { index: 10, count: 16 }, messages: 123_456_789 };

for (const [name, snapshot] of Object.entries({ plain, annotated, sharded })) {
  it(`fits ${name} snapshots into a terminal of 80 columns`, () => {
    const lines = renderSnapshots([snapshot], Date.parse("2026-12-19T03:00:00Z"), 80).split("\n");
    assert.ok(lines[2]?.startsWith(`${plain.id}  `));
    assert.deepEqual(
      lines.filter((line) => line.length > 80),
      [],
    );
  });
}

it("tells a named stream without a backup from an empty one", () => {
  const render = (streams: number): string => renderSnapshots([{ ...plain, streams, messages: 0 }], 0, 80);
  assert.match(render(0), / no backup\b/);
  assert.doesNotMatch(render(1), /no backup/);
});

it("marks the streams that a run did not back up", () => {
  const render = (repeatedStreams: number): string => renderSnapshots([{ ...plain, repeatedStreams }], 0, 80);
  assert.match(render(1_200), / repeat$/m);
  assert.match(render(3), / 3 repeated$/m);
  assert.doesNotMatch(render(0), /repeat/);
});
