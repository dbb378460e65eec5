import assert from "node:assert/strict";
import { it } from "node:test";
import { documentedPages } from "./documented-pages.ts";
import { readProjectFile } from "./project-file.ts";

/** Pages that people look things up in, or that are for developers. */
const references =
  /^docs\/(design\/|(commands|configuration|errors|metrics|glossary|library|architecture|contributing|dependencies)\.md)/;

it("the README, the guide and the task pages have at most 150 KB together", () => {
  const pages = documentedPages().filter((page) => /^(README\.md|docs\/)/.test(page) && !references.test(page));
  const bytes = pages.reduce((sum, page) => sum + Buffer.byteLength(readProjectFile(page)), 0);
  assert.ok(pages.includes("docs/undo.md") && pages.includes("docs/guide/protect.md"));
  assert.ok(bytes <= 150_000, `${bytes} bytes: move rare cases to the design pages`);
});

it("each release in the changelog has a date and at most 60 lines", () => {
  const sections = readProjectFile("CHANGELOG.md")
    .split(/^## /m)
    .filter((section) => /^\d/.test(section));
  assert.notEqual(sections.length, 0);
  for (const section of sections) {
    const lines = section.trimEnd().split("\n");
    assert.match(lines[0] ?? "", /^\d+\.\d+\.\d+ \(\d{4}-\d\d-\d\d\)$/);
    assert.ok(lines.length <= 60, `${lines[0]} has ${lines.length} lines`);
  }
});
