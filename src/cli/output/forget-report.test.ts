import assert from "node:assert/strict";
import { it } from "node:test";
import type { StreamSummary } from "../../maintenance/retention/summarize-streams.ts";
import { renderForgetReport } from "./forget-report.ts";

const summary = (stream: string, removed: number, beyondPolicy: readonly string[] = []): StreamSummary => ({
  account: "APP",
  stream,
  kept: 1,
  removed,
  reasons: { last: 1 },
  beyondPolicy: new Map(beyondPolicy.map((reason) => [reason, "ID"])),
});

const render = (streams: readonly StreamSummary[], goneStreams?: ReadonlySet<string>): string =>
  renderForgetReport(
    {
      site: undefined,
      snapshots: [],
      streams,
      goneStreams,
      protectedRules: [],
      overriddenRules: [],
    },
    true,
  );

it("forget groups 1,000 streams by their outcome, and limits the rows", () => {
  const alike = Array.from({ length: 1_000 }, (_, index) => summary(`S${index}`, 4));
  assert.match(render(alike), /APP\/S0 and 999 more +1 +4 +last \(1\)\nWould remove 4,000 backups of 1,000 streams/);
  const different = render(alike.map((stream, removed) => ({ ...stream, removed })));
  assert.ok(different.split("\n").length < 35);
  assert.match(different, /APP\/S999 +1 +999.*\.\.\. and 975 more streams/s);
});

it("forget says what keeps more than the policy, and how to end it", () => {
  const text = render([summary("A", 0, ["held", "followed moments"]), summary("B", 0, ["before a loss"])]);
  assert.match(text, /Snapshots protected by a hold retain additional backups of APP\/A\.\n.*relight release ID/);
  assert.match(text, /Unresolved data loss .* APP\/B\.\n.*relight release APP\/B/);
  assert.match(text, /--keep-point-in-time 0/);
});

it("forget suggests releasing a last backup only if its stream is gone", () => {
  const streams = ["LIVE", "OLD"].map((name) => summary(name, 0, ["last backup of a stream"]));
  assert.doesNotMatch(render(streams), /relight release/);
  assert.match(render(streams, new Set(["APP/OLD"])), /relight release APP\/OLD/);
});
