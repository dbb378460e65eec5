import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { gunzipSync } from "node:zlib";
import { renderSchemas, type Schema } from "./render-schemas.ts";
import { type SchemaFiles, schemaBreaks } from "./schema-breaks.ts";

const directory = new URL("../../schemas/", import.meta.url);
const shipped = new Map(readdirSync(directory).map((name) => [name, readFileSync(new URL(name, directory), "utf8")]));

describe("schemas/", () => {
  it("is what the types say", () => {
    const rendered = renderSchemas();
    const names = new Set([...rendered.keys(), ...shipped.keys()]);
    const stale = [...names].filter((name) => rendered.get(name) !== shipped.get(name));
    assert.deepEqual(stale, [], "npm run docs writes them");
  });

  const released = ["schemas.json.gz", "1.1.0/schemas.json.gz", "1.2.0/schemas.json.gz", "1.3.0/schemas.json.gz"].map(
    (name): SchemaFiles => {
      const sample = readFileSync(new URL(`../../testdata/released/${name}`, import.meta.url));
      return JSON.parse(gunzipSync(sample).toString());
    },
  );
  const breaksWith = (from: string | RegExp, to: string): readonly string[] => {
    const edited = [...shipped].map(([name, text]) => [name, JSON.parse(text.replaceAll(from, to)) as Schema]);
    return released.flatMap((files) => schemaBreaks(files, Object.fromEntries(edited)));
  };

  it("keeps every released key, type and value", () => {
    assert.deepEqual(breaksWith("", ""), []);
  });

  it("is held to that: a renamed key, a renamed value and another type are found", () => {
    assert.match(breaksWith('"settleConfig"', '"rewrite"').join("\n"), /settleConfig is gone/);
    assert.match(breaksWith('"went-back"', '"rewound"').join("\n"), /code is no longer "went-back"/);
    assert.match(breaksWith('"boolean"', '"string"').join("\n"), /dry_run is no longer boolean/);
  });
});
