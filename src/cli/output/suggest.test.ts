import assert from "node:assert/strict";
import { it } from "node:test";
import { noteWhereabouts, suggestTargetAccount, withSuggestions } from "./suggest.ts";

it("the hints of a result in JSON lead to the account of the command", () => {
  noteWhereabouts({ repository: [], connection: ["--context", "app"] });
  suggestTargetAccount("APP");
  const hint = "Merge both: relight restore latest O M --if-exists merge. Or accept the loss: relight release M";
  const completed =
    "Merge both: relight restore latest O M --if-exists merge --context app. Or accept the loss: relight release APP/M --context app";
  const result = (text: string) => ({
    error: { hint: text, context: { refusals: [{ cure: text }] } },
    plan: { config: { metadata: { hint } }, source: undefined, merge: null },
  });
  assert.deepEqual(withSuggestions([result(hint)]), [result(completed)]);
});
