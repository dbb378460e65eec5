import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { it } from "node:test";
import { readProjectFile } from "../../test/support/documented-rules.ts";
import { root } from "../project-root.ts";

const filesLike = (pattern: string): readonly string[] => globSync(pattern, { cwd: root });

it("each numbered rule of the design pages stands in a test file that CI runs", () => {
  const rules = filesLike("docs/design/*.md").flatMap((page) =>
    [...readProjectFile(page).matchAll(/^\| ([A-Z][A-Z0-9]-\d+) \|/gm)].map(([, id]) => id),
  );
  assert.ok(rules.length > 300, `${rules.length} rules`);
  const strings = filesLike("{src,test}/**/*.test.ts")
    .filter((file) => !file.endsWith(".full.test.ts"))
    .flatMap((file) => readProjectFile(file).match(/["`][^"`\n]*\b[A-Z][A-Z0-9]-\d+\b[^"`\n]*/g) ?? []);
  const tested = new Set<string | undefined>(strings.flatMap((text) => text.match(/\b[A-Z][A-Z0-9]-\d+\b/g) ?? []));
  assert.deepEqual(
    rules.filter((id) => !tested.has(id)),
    [],
  );
});
