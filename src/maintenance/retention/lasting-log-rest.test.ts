import assert from "node:assert/strict";
import { it } from "node:test";
import { withoutContradictions } from "./lasting-log-rest.ts";

it("a stream that a write-only key cannot remove gets no promise of a later run", () => {
  const sizes = { objects: 1, bytes: 1 };
  const { left } = withoutContradictions({
    rewritten: 0,
    rewrittenBytes: 0,
    left: [
      { reason: "recent", streams: ["APP/A"], ...sizes },
      { reason: "write-only key", streams: ["APP/A"], ...sizes },
      { reason: "limit", streams: ["APP/A", "APP/B"], ...sizes },
    ],
  });
  assert.deepEqual(
    left.map(({ reason, streams }) => [reason, streams]),
    [
      ["write-only key", ["APP/A"]],
      ["limit", ["APP/B"]],
    ],
  );
});
