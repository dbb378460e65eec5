import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { it } from "node:test";
import { readProjectFile } from "../../test/support/project-file.ts";
import { root } from "../project-root.ts";

const filesLike = (pattern: string): readonly string[] => globSync(pattern, { cwd: root });

/** A test or a suite that only `npm run test:full` runs: its first line, and the deeper ones that follow. */
const fullOnly =
  /^( *)(?:it|describe)\(\s*(["`])(?:(?!\2).)*\2,\s*(?:widens|needs29|\{\s*skip: !(?:isLong|wideClusterTests)).*\n(?:\1 .*\n|\n)*/gm;

const rulesIn = (source: string): readonly string[] =>
  (source.replace(fullOnly, "").match(/["`][^"`\n]*\b[A-Z][A-Z0-9]-\d+\b[^"`\n]*/g) ?? []).flatMap(
    (text) => text.match(/\b[A-Z][A-Z0-9]-\d+\b/g) ?? [],
  );

it("a rule does not count in a test that only the full run has", () => {
  const source = [
    'describe("XX-1", widens, () => {',
    '  it("XX-2", () => {});',
    "});",
    'describe("XX-3", () => {',
    "  it(",
    '    "XX-4",',
    "    needs29,",
    "    () => {},",
    "  );",
    '  it("XX-5", { skip: !isLong }, () => {});',
    '  it("XX-6", () => {});',
    "});",
  ];
  assert.deepEqual(rulesIn(source.join("\n")), ["XX-3", "XX-6"]);
});

const rules = filesLike("docs/design/*.md").flatMap(
  (page) => readProjectFile(page).match(/(?<=^\| )[A-Z][A-Z0-9]-\d+(?= \|)/gm) ?? [],
);

it("no two rules share a number", () => {
  assert.deepEqual(
    rules.filter((id, index) => rules.indexOf(id) !== index),
    [],
  );
});

it("tests name only rules that exist", () => {
  const prefixes = new Set(rules.map((id) => id.slice(0, 2)));
  const named = filesLike("{src,test}/**/*.test.ts").flatMap(
    (file) => readProjectFile(file).match(/\b[A-Z][A-Z0-9]-\d{1,3}\b/g) ?? [],
  );
  assert.deepEqual([...new Set(named.filter((id) => prefixes.has(id.slice(0, 2)) && !rules.includes(id)))], []);
});

it("each numbered rule of the design pages stands in a test that CI runs", () => {
  assert.ok(rules.length > 300, `${rules.length} rules`);
  const files = filesLike("{src,test}/**/*.test.ts").filter((file) => !file.endsWith(".full.test.ts"));
  const tested = new Set<string | undefined>(files.flatMap((file) => rulesIn(readProjectFile(file))));
  assert.deepEqual(
    rules.filter((id) => !tested.has(id)),
    [],
  );
});
