import assert from "node:assert/strict";
import { dirname } from "node:path";
import { it } from "node:test";
import { chooseSafetyLocation, defaultSafetyDirectory } from "./safety-location.ts";

const locationOf = (flags: Parameters<typeof chooseSafetyLocation>[0], usesSystemAccount = false) =>
  chooseSafetyLocation(flags, { usesSystemAccount, safetyDirectory: "default" });
const asOf = new Date(0);

it("a merge saves to a directory only on request, or if the repository is read-only", () => {
  assert.equal(locationOf({ ifExists: "merge" }).safetyDirectory, undefined);
  assert.equal(locationOf({ ifExists: "merge", safetyDir: "named" }).safetyDirectory, "named");
  assert.equal(locationOf({ ifExists: "merge", asOf }).safetyDirectory, "default");
  assert.equal(locationOf({ ifExists: "replace" }).safetyDirectory, "default");
});

it("a replacement through the system account saves to the repository by default", () => {
  const ifExists = "replace";
  assert.equal(locationOf({ ifExists }, true).safetySnapshot, true);
  assert.equal(locationOf({ ifExists, safetyDir: "named" }, true).safetySnapshot, false);
  assert.equal(locationOf({ ifExists, asOf }, true).safetySnapshot, false);
  assert.equal(locationOf({ ifExists }).safetySnapshot, false);
  assert.equal(locationOf({ ifExists, safetySnapshot: true }).safetySnapshot, true);
});

it("the default directory is never inside the repository", () => {
  const here = process.cwd();
  assert.equal(defaultSafetyDirectory({ repository: "." }), dirname(here));
  assert.equal(defaultSafetyDirectory({ repository: ".." }), dirname(dirname(here)));
  for (const repository of ["", "below", `${here}2`]) assert.equal(defaultSafetyDirectory({ repository }), here);
});
