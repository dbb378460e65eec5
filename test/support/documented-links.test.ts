import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { documentedPages } from "./documented-pages.ts";
import { readProjectFile } from "./project-file.ts";

const root = join(import.meta.dirname, "..", "..");

interface Link {
  readonly from: string;
  /** Relative to the project's root. */
  readonly path: string;
  readonly anchor: string | undefined;
}

/** Links to files of the project. */
const linksIn = (page: string): readonly Link[] =>
  [...readProjectFile(page).matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?\)/g)].map(([, path = "", anchor]) => ({
    from: page,
    path: path === "" ? page : join(dirname(page), path).replaceAll("\\", "/"),
    anchor,
  }));

/** The anchors that GitHub makes for the headings. */
const anchorsOf = (page: string): readonly string[] =>
  [...readProjectFile(page).matchAll(/^#+ (.+)$/gm)].map(([, title = ""]) =>
    title
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );

describe("links and paths in the documentation", () => {
  const links = documentedPages().flatMap(linksIn);

  it("links lead to files and headings that there are", () => {
    const broken = links.filter(
      ({ path, anchor }) =>
        !existsSync(join(root, path)) || (anchor !== undefined && !anchorsOf(path).includes(anchor)),
    );
    assert.deepEqual(broken, []);
  });

  it("paths are those of files and folders that there are", () => {
    const missing = documentedPages().flatMap((page) =>
      [...readProjectFile(page).matchAll(/`((?:src|scripts|schemas|deploy)\/[\w./-]*)`/g)]
        .map(([, path = ""]) => path)
        .filter((path) => !existsSync(join(root, path)))
        .map((path) => `${page}: ${path}`),
    );
    assert.deepEqual(missing, []);
  });

  it("the manual for users does not send them to the design pages", () => {
    const isForUsers = (page: string): boolean =>
      /^docs\/(?!design\/|README|contributing|architecture|dependencies)/.test(page);
    assert.deepEqual(
      links.filter(({ from, path }) => isForUsers(from) && path.startsWith("docs/design/")),
      [],
    );
  });

  it("links lead from the README to every page below docs/", () => {
    const reached = new Set(["README.md"]);
    for (const page of reached) {
      for (const { from, path } of links) if (from === page) reached.add(path);
    }
    assert.deepEqual(
      documentedPages().filter((page) => page.startsWith("docs/") && !reached.has(page)),
      [],
    );
  });
});
