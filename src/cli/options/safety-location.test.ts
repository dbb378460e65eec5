import assert from "node:assert/strict";
import { dirname } from "node:path";
import { it } from "node:test";
import { legacyNotesDirectory } from "./safety-location.ts";

it("the notes of earlier releases are looked for where they wrote them", () => {
  const here = process.cwd();
  assert.equal(legacyNotesDirectory({ repository: "." }), dirname(here));
  assert.equal(legacyNotesDirectory({ repository: ".." }), dirname(dirname(here)));
  for (const repository of ["", "below", `${here}2`]) assert.equal(legacyNotesDirectory({ repository }), here);
});
