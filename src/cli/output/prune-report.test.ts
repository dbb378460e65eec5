import assert from "node:assert/strict";
import { it } from "node:test";
import type { PackCount } from "../../repository/retention/trim-result.ts";
import { renderPruneResult } from "./prune-report.ts";

const packs = (count: number): PackCount => ({ packs: count, bytes: count * 1_024 });
const none = packs(0);
const trimmed = { freed: none, pending: packs(2), locked: none, deferred: none, writtenBytes: 0 };
const result = { kept: packs(5), deleted: none, noted: none, locked: none, renewedLocks: 0, trimmed };

it("reports one total for the space that a later prune Prune again .* to free", () => {
  const onlyShared = renderPruneResult(result);
  assert.doesNotMatch(onlyShared, /Pending deletion: 0/);
  assert.match(onlyShared, /Prune again .* to free 2\.00 KiB/);
  assert.match(renderPruneResult({ ...result, noted: packs(1) }), /Prune again .* to free 3\.00 KiB/);
  assert.doesNotMatch(renderPruneResult({ ...result, trimmed: undefined }), /Prune again/);
});

it("does not report a deletion in a dry run", () => {
  assert.match(renderPruneResult({ ...result, deleted: packs(1) }, true), /^Would delete: 1 pack/m);
});
