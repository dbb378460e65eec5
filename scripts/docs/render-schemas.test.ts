import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { renderSchemas } from "./render-schemas.ts";

const directory = new URL("../../schemas/", import.meta.url);
const shipped = new Map(readdirSync(directory).map((name) => [name, readFileSync(new URL(name, directory), "utf8")]));

describe("schemas/", () => {
  it("is what the types say", () => {
    const rendered = renderSchemas();
    const names = new Set([...rendered.keys(), ...shipped.keys()]);
    const stale = [...names].filter((name) => rendered.get(name) !== shipped.get(name));
    assert.deepEqual(stale, [], "npm run docs writes them");
  });
});
