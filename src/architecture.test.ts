import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";

const src = fileURLToPath(new URL(".", import.meta.url));

const foundations = [
  "count-text",
  "errors",
  "format-bytes",
  "format-seconds",
  "group-digits",
  "in-parallel",
  "newest-time",
  "shell-command",
  "visible-text",
];

/** What each part of src/ may import, besides itself and the foundations, which are below everything. */
const below: Readonly<Record<string, readonly string[]>> = {
  "count-text": [],
  errors: [],
  "format-bytes": [],
  "format-seconds": [],
  "group-digits": [],
  "in-parallel": [],
  "newest-time": [],
  "shell-command": [],
  "visible-text": [],
  formats: [],
  files: [],
  workers: ["formats"],
  local: [],
  jetstream: ["formats"],
  backups: ["formats", "files", "workers", "jetstream"],
  repository: ["formats", "files", "workers", "jetstream", "backups"],
  cluster: ["formats", "jetstream", "repository"],
  operations: ["formats", "files", "workers", "jetstream", "backups", "repository", "cluster", "local"],
  results: ["formats", "files", "workers", "jetstream", "backups", "repository", "cluster", "local", "operations"],
  agent: ["formats", "files", "jetstream", "backups", "repository", "cluster", "operations", "results"],
  web: ["formats", "files", "jetstream", "repository", "cluster", "operations", "results", "agent"],
  ui: ["web"],
  cli: [
    "formats",
    "files",
    "workers",
    "jetstream",
    "backups",
    "repository",
    "cluster",
    "operations",
    "results",
    "agent",
    "web",
    "local",
  ],
  testing: [
    "formats",
    "files",
    "workers",
    "jetstream",
    "backups",
    "repository",
    "cluster",
    "operations",
    "results",
    "agent",
    "web",
    "local",
  ],
};

interface Import {
  readonly from: string;
  /** A path below src/ for a file of the project, else the module's name. */
  readonly to: string;
  readonly own: boolean;
}

const files = globSync("**/*.{ts,tsx}", { cwd: src }).map((file) => file.replaceAll("\\", "/"));
const isTest = (file: string): boolean => file.endsWith(".test.ts") || file.startsWith("testing/");

function importsOf(file: string, text = readFileSync(join(src, file), "utf8")): readonly Import[] {
  // Static imports and exports, dynamic imports, and workers: new URL("./worker.ts", import.meta.url).
  const patterns = [
    /^\s*(?:import|export)\b[^;"']*?\bfrom\s*["']([^"']+)["']/gm,
    /^\s*import\s*["']([^"']+)["']/gm,
    /\bimport\(\s*["']([^"']+)["']/g,
    /\bnew URL\(\s*["'](\.[^"']+\.ts)["']/g,
  ];
  return patterns.flatMap((pattern) =>
    [...text.matchAll(pattern)].map(([, name = ""]) => {
      const own = name.startsWith(".");
      return { from: file, own, to: own ? relative(src, join(src, dirname(file), name)).replaceAll("\\", "/") : name };
    }),
  );
}

/** The part of src/ that a file belongs to: its first directory, or its name. */
function partOf(file: string): string {
  const [first = ""] = file.split("/");
  return first.replace(/(?:\.test)?\.ts$/, "");
}

const list = (faults: readonly Import[]): string => faults.map(({ from, to }) => `\n  ${from} imports ${to}`).join("");

describe("the house", () => {
  const imports = files.filter((file) => file !== "architecture.test.ts").flatMap((file) => importsOf(file));
  const product = imports.filter(({ from }) => !isTest(from));

  it("sees imports of every kind", () => {
    const text = `import a from "./a.ts";
import {
  b,
  c,
} from "../b/c.ts";
import "node:fs";
export { d } from "./d.ts";
export type * from "./e.ts";
const { f } = await import("../errors.ts");
new Worker(new URL("./g-worker.ts", import.meta.url));`;
    const seen = importsOf("formats/s2/x.ts", text).map(({ to }) => to);
    assert.deepEqual(
      new Set(seen),
      new Set([
        "formats/s2/a.ts",
        "formats/b/c.ts",
        "node:fs",
        "formats/s2/d.ts",
        "formats/s2/e.ts",
        "formats/errors.ts",
        "formats/s2/g-worker.ts",
      ]),
    );
    assert.ok(product.length > 100, `only ${product.length} imports were seen`);
  });

  it("knows every part of src/", () => {
    const unknown = files.map(partOf).filter((part) => !(part in below) && part !== "architecture");
    assert.deepEqual([...new Set(unknown)], []);
  });

  it("has dependencies downwards only", () => {
    const faults = imports.filter(({ from, to, own }) => {
      if (!own || isTest(from)) return false;
      const part = partOf(from);
      return partOf(to) !== part && !foundations.includes(partOf(to)) && !below[part]?.includes(partOf(to));
    });
    assert.equal(faults.length, 0, `not downwards:${list(faults)}`);
  });

  it("has no files that import each other in a circle", () => {
    const next = new Map<string, readonly string[]>(
      files.map((file) => [file, product.flatMap(({ from, to, own }) => (own && from === file ? [to] : []))]),
    );
    // What imports only files that are in no circle is in none; what is left in the end imports each other.
    for (let before = -1; before !== next.size; ) {
      before = next.size;
      for (const [file, imported] of next) if (!imported.some((one) => next.has(one))) next.delete(file);
    }
    assert.deepEqual([...next.keys()], [], "in a circle, or above one");
  });

  it("does not use its testing parts in the product", () => {
    const faults = product.filter(({ to, own }) => own && isTest(to));
    assert.equal(faults.length, 0, `tests are used:${list(faults)}`);
  });

  it("has formats that run in a browser: nothing of Node in them", () => {
    const faults = product.filter(({ from, to, own }) => partOf(from) === "formats" && !own && to.startsWith("node:"));
    assert.equal(faults.length, 0, `Node is used:${list(faults)}`);
    const globals = files.filter(
      (file) =>
        partOf(file) === "formats" &&
        !isTest(file) &&
        /(?<![\w.])(?:Buffer\.|process\.|__dirname|require\()/.test(
          withoutComments(readFileSync(join(src, file), "utf8")),
        ),
    );
    assert.deepEqual(globals, [], "globals of Node are used");
  });

  const linesWith = (pattern: RegExp, within = ""): readonly string[] =>
    files
      .filter((file) => !isTest(file) && file.startsWith(within))
      .flatMap((file) =>
        withoutComments(readFileSync(join(src, file), "utf8"))
          .split("\n")
          .filter((line) => pattern.test(line))
          .map((line) => `${file}: ${line.trim()}`),
      );

  it("puts values into suggested commands only with shellCommand", () => {
    const command = /(?<!shellCommand`)\b(?:relight|nats)(?: [a-z-]+)+ [^ `"(]*\$\{(?!shellCommand)/;
    const flag = /(?<!shellCommand`[^`]*)--(?:accept|account|as|backups|drain|gone|release|restore|stream) \$\{/;
    assert.deepEqual([...linesWith(command), ...linesWith(flag)], []);
  });

  it("prints JSON only with visibleJson", () => {
    assert.deepEqual(linesWith(/\$\{JSON\.stringify\(.*\\n`/, "cli/"), []);
  });

  it("has no drawer for everything: no utils, helpers, common or misc", () => {
    const drawers = files.filter((file) => /(?:^|[/-])(?:utils?|helpers?|common|misc)(?:\.|\/|-)/.test(file));
    assert.deepEqual(drawers, []);
  });

  it("says in each folder what it is for", () => {
    const folders = new Set(files.map((file) => dirname(file)).filter((folder) => folder !== "."));
    const silent = [...folders].filter((folder) => !existsSync(join(src, folder, "README.md")));
    assert.deepEqual(silent, []);
  });

  it("names files in kebab-case", () => {
    const others = files.filter((file) => !/^(?:[a-z0-9-]+\/)*[a-z0-9]+(?:-[a-z0-9]+)*(?:\.[a-z]+)*\.tsx?$/.test(file));
    assert.deepEqual(others, []);
  });
});

function withoutComments(text: string): string {
  return text.replace(/\/\*.*?\*\//gs, "").replace(/\/\/.*$/gm, "");
}
