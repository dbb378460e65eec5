import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { root } from "../project-root.ts";
import { manualFiles } from "./manual-files.ts";

it("the packages have every page that a hint, a help text or a deployed file names", () => {
  const sources = globSync(["src/**/*.{ts,tsx}", "deploy/**/*.{sh,yaml,tpl,txt,service,timer,conf}"], { cwd: root });
  const named = sources
    .filter((file) => !file.endsWith(".test.ts"))
    .flatMap((file) => {
      // Users do not see the comments of the program.
      const text = readFileSync(join(root, file), "utf8").replace(/^\s*(?:\/\/|\/?\*).*$/gm, "");
      return [...text.matchAll(/\bdocs\/[\w/-]+\.md/g)].map(([page]) => ({ file, page }));
    });
  assert.ok(named.length > 0);
  const shipped = manualFiles();
  assert.deepEqual(
    named.filter(({ page }) => !shipped.includes(page)),
    [],
  );
});
