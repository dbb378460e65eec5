import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { assertHistoryPasses } from "./assert-history-passes.ts";

const directory = join(import.meta.dirname, "saved");

// Each history has its own servers. One after another, they would outlast all other files of CI.
describe("saved history", { concurrency: 2 }, () => {
  for (const name of readdirSync(directory).sort())
    it(name, () => assertHistoryPasses(JSON.parse(readFileSync(join(directory, name), "utf8"))));
});
