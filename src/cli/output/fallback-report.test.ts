import assert from "node:assert/strict";
import { it } from "node:test";
import { hintText } from "../../hints/hint.ts";
import type { Fallback } from "../../maintenance/verify/plan-fallback.ts";
import { fallbackHint, fallbackSteps } from "./fallback-report.ts";

it("does not offer the backup after a loss in place of the damaged one before it", () => {
  const entry = { account: "APP", stream: "AUDIT", takenAt: "2027-01-02T00:00:00.000Z" };
  const usable = { snapshot: { id: "2027", streams: [] }, entry, isVerified: true };
  const afterLoss = { ...entry, usable, isDamaged: false, precedesLoss: false } as unknown as Fallback;
  const takenAt = "2027-01-01T00:00:00.000Z";
  const beforeLoss = { ...entry, takenAt, usable: undefined, isDamaged: true, precedesLoss: true };
  const text = hintText(fallbackHint(fallbackSteps([beforeLoss, afterLoss], { flags: [] })));
  assert.match(text, /^Another intact backup of APP\/AUDIT: .* It does not replace the damaged one\./);
  assert.match(text, /^No intact backup of APP\/AUDIT can replace/m);
});
