import assert from "node:assert/strict";
import { it } from "node:test";
import { readProjectFile } from "../../test/support/project-file.ts";
import { generatedPages } from "./generated-pages.ts";

for (const [path, render] of Object.entries(generatedPages)) {
  it(`${path} is what the code says (npm run docs writes it)`, () => {
    assert.equal(readProjectFile(path), render());
  });
}
