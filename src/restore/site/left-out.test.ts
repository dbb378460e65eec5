import assert from "node:assert/strict";
import { it } from "node:test";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { findSiteOmissions } from "./left-out.ts";

it("the merge that is suggested for many lost streams repeats --exclude", () => {
  const times = { takenAt: "2027-01-01T00:00:00Z", vanishedAt: "2027-01-02T00:00:00Z" };
  const gone = Array.from({ length: 21 }, (_, index) => ({ account: "SHOP", stream: `S${index}`, ...times }));
  const backup = { accounts: [], gone, lost: gone.map(keyOf), excluded: { patterns: ["TMP_*"], streams: [] } };
  const run = { options: { backup }, choices: { ifExists: "fail" } };
  const planned = { plan: { streams: [] }, map: { placeOf: (name: string) => ({ name }) }, crowdedOut: [] };
  const [finding] = findSiteOmissions(run as never, planned as never);
  assert.match(finding?.hint ?? "", /relight restore latest '\*\/\*' .* --exclude 'TMP_\*'$/);
});
