import assert from "node:assert/strict";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { pathToFileURL } from "node:url";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { linkLibrary } from "./link-library.ts";

const packageFile = { exports: { ".": { types: "./dist/lib/index.d.ts" } }, dependencies: { "@a/kept": "1" } };

function link(dist: string, files: Readonly<Record<string, string>>): void {
  for (const [file, text] of Object.entries({ "lib/index.d.ts": "", ...files })) {
    mkdirSync(dirname(join(dist, file)), { recursive: true });
    writeFileSync(join(dist, file), text);
  }
  linkLibrary(dist, packageFile);
}

describe("the compiled library", () => {
  it("loads a large package from its bundle, and keeps only the types that its entries reach", () =>
    inTemporaryDirectory(async (dist) => {
      link(dist, {
        "package.json": '{ "type": "module" }',
        "clients/aws-sdk-client-s3.cjs": "module.exports = (() => ({ S3Client: 1 }))();",
        "lib/index.js": 'import "node:fs";\nexport const { S3Client } = await import("@aws-sdk/client-s3");',
        "lib/index.d.ts": 'export * from "../used.ts";',
        "used.d.ts": 'import type { A } from "@a/kept/sub";',
        "inner.d.ts": 'import type { S3Client } from "@aws-sdk/client-s3";',
      });
      assert.equal((await import(pathToFileURL(join(dist, "lib", "index.js")).href)).S3Client, 1);
      assert.deepEqual([existsSync(join(dist, "used.d.ts")), existsSync(join(dist, "inner.d.ts"))], [true, false]);
    }));

  for (const [file, text] of [
    ["lib/a.js", 'import { parse } from "yaml";'],
    ["lib/a.js", 'await import("@a/kept-not");'],
    ["lib/a.js", 'import { S3Client } from "@aws-sdk/client-s3";'],
    ["lib/index.d.ts", 'export type Sdk = typeof import("@aws-sdk/client-s3");'],
  ] as const) {
    it(`is refused with ${text} in ${file}`, () =>
      inTemporaryDirectory(async (dist) => {
        assert.throws(() => link(dist, { [file]: text }), /is not installed with Relight/);
      }));
  }
});
