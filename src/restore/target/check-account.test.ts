import assert from "node:assert/strict";
import { it } from "node:test";
import type { AccountChoice } from "../job/run-options.ts";
import { mayCrossAccounts } from "./check-account.ts";

const choices: readonly AccountChoice[] = ["flag", "variable", "default"];

function allowedChoices(changesStreams: boolean, isOtherTenant: boolean, isOtherSite: boolean): AccountChoice[] {
  const check = { source: "BANK", connected: "SHOP", changesStreams };
  return choices.filter((accountChoice) =>
    mayCrossAccounts({ ...check, accountChoice }, { isOtherTenant, isOtherSite }),
  );
}

it("only a flag may merge into or replace the streams of another tenant, on any site", () => {
  assert.deepEqual(allowedChoices(true, true, false), ["flag"]);
  assert.deepEqual(allowedChoices(true, true, true), ["flag"]);
});

it("a variable may create streams in another tenant, but a default connection may not", () => {
  assert.deepEqual(allowedChoices(false, true, false), ["flag", "variable"]);
  assert.deepEqual(allowedChoices(false, true, true), ["flag", "variable"]);
});

it("an account without backups may get new streams, and changes only with a flag or on another site", () => {
  assert.deepEqual(allowedChoices(false, false, false), choices);
  assert.deepEqual(allowedChoices(true, false, false), ["flag"]);
  assert.deepEqual(allowedChoices(true, false, true), choices);
});
