import { join } from "node:path";
import { describe } from "node:test";
import { type DocumentedRule, itHoldsRules, readProjectFile } from "../../test/support/documented-rules.ts";

interface Places {
  /** The folder of the tests below "Writing". */
  readonly writing?: string;
  /** The test of rules that name none. */
  readonly usual?: string;
}

/**
 * The rules of a page: rows of its tables that begin with a number such as V1-04. Where one names no test, the row
 * above does.
 */
function rulesIn(page: string, folder: string, { writing = folder, usual }: Places = {}): DocumentedRule[] {
  let at = folder;
  let above: readonly string[] = [];
  const rules: DocumentedRule[] = [];
  for (const line of readProjectFile(page).split("\n")) {
    if (line.startsWith("## Writing")) at = writing;
    const [, id, row] = /^\| ((?:S2|V1|V2|SV|BD|RP|MG|SH|ST)-\d+) \|(.*)\|$/.exec(line) ?? [];
    if (id === undefined || row === undefined) continue;
    const named = [...row.matchAll(/`([^`]+\.test\.ts)`/g)].map(([, path]) => path as string);
    if (named.length > 0) above = named.map((path) => (/^(?:src|test)\//.test(path) ? path : join(at, path)));
    rules.push({ id, tests: usual !== undefined && named.length === 0 ? [usual] : above });
  }
  return rules;
}

const pages: readonly (readonly [page: string, rules: readonly DocumentedRule[]])[] = [
  ["s2.md", rulesIn("docs/design/s2.md", "src/formats/s2")],
  ["v1.md", rulesIn("docs/design/v1.md", "src/formats")],
  ["v2.md", rulesIn("docs/design/v2.md", "src/formats/archive", { writing: "src/formats" })],
  ["salvage.md", rulesIn("docs/design/salvage.md", "src/formats/salvage")],
  [
    "backup-directory.md",
    rulesIn("docs/design/backup-directory.md", "src", { usual: "test/stories/backup-directory.test.ts" }),
  ],
  ["repository.md", rulesIn("docs/design/repository.md", "src/repository")],
  ["undo.md", rulesIn("docs/design/undo.md", "src")],
  ["sites.md", rulesIn("docs/design/sites.md", "test/stories")],
  ["shards.md", rulesIn("docs/design/shards.md", "src")],
];

describe("the rules of the formats", () => {
  itHoldsRules({ pages, moreThan: 9, ids: /\b(?:S2|V1|V2|SV|BD|RP|MG|SH|ST)-\d{1,3}\b/g });
});
