import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

const root = join(import.meta.dirname, "..", "..");

/** Reads a file by its path from the project's root. */
export const readProjectFile = (path: string): string => readFileSync(join(root, path), "utf8");

/** A numbered rule of a page. */
export interface DocumentedRule {
  readonly id: string;
  /** Paths of the tests that it names, from the project's root. */
  readonly tests: readonly string[];
}

export interface DocumentedPages {
  /** Each page with its rules, and its name in the titles of the tests. */
  readonly pages: readonly (readonly [page: string, rules: readonly DocumentedRule[]])[];
  /** Each page must have more rules than this. Otherwise they were not parsed correctly. */
  readonly moreThan: number;
  /** Finds rule numbers in test titles. Must be global. */
  readonly ids: RegExp;
}

/**
 * Defines tests that compare the rules of pages with the titles of tests. Each rule must be in the titles of the tests
 * that it names, and titles must not mention unknown rules.
 */
export function itHoldsRules({ pages, moreThan, ids: spoken }: DocumentedPages): void {
  for (const [page, rules] of pages) {
    it(`${page}: each has a number of its own, and is in the title of a test in every file that it names`, () => {
      assert.ok(rules.length > moreThan, `${rules.length} rules`);
      const ids = rules.map(({ id }) => id);
      assert.deepEqual(
        ids.filter((id, index) => ids.indexOf(id) !== index),
        [],
      );
      const untested = rules.flatMap(({ id, tests }) => {
        if (tests.length === 0) return [`${id} names no test`];
        // Matches a title after it(, or in a table of titles.
        const title = new RegExp(`["\`][^"\`\\n]*\\b${id}\\b`);
        return tests
          .filter((path) => !title.test(readProjectFile(path)))
          .map((path) => `${id} is in no title of ${path}`);
      });
      assert.deepEqual(untested, []);
    });
  }

  it("tests speak of rules that there are", () => {
    const known = new Set(pages.flatMap(([, rules]) => rules.map(({ id }) => id)));
    const files = new Set(pages.flatMap(([, rules]) => rules.flatMap(({ tests }) => tests)));
    const unknown = [...files].flatMap((path) =>
      [...readProjectFile(path).matchAll(spoken)].map(([id]) => id).filter((id) => !known.has(id)),
    );
    assert.deepEqual([...new Set(unknown)], []);
  });
}
