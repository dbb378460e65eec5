import { globSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "..", "..");

/** Paths of the pages at the top, of every page in docs/, and of the READMEs in src/, relative to the project's root. */
export const documentedPages = (): readonly string[] =>
  [
    "README.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "SECURITY.md",
    ...globSync(["docs/**/*.md", "src/*/README.md"], { cwd: root }),
  ].map((page) => page.replaceAll("\\", "/"));
