import assert from "node:assert/strict";
import { it, type TestContext } from "node:test";
import { type UndoneStream, undoRenderer } from "./undo-report.ts";

function printedText(context: TestContext, otherConsumers: UndoneStream["otherConsumers"]): string {
  const undone = { kind: "undone", name: "ORDERS", accidents: [], backlogs: [], results: [], otherConsumers };
  const { mock } = context.mock.method(process.stdout, "write", () => true);
  try {
    undoRenderer.text?.(undone as unknown as UndoneStream);
  } finally {
    mock.restore();
  }
  return mock.calls.map((call) => call.arguments[0]).join("");
}

it("says after an undo that it could not check the consumers", (t) => {
  assert.match(printedText(t, undefined), /Cannot check whether consumers of ORDERS skipped .*\n +relight status/);
  assert.equal(printedText(t, []), "");
});
