import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { isLong } from "../tested-versions.ts";
import { assertHistoryPasses } from "./assert-history-passes.ts";

const directory = join(import.meta.dirname, "saved");
/** Those in `long/` are slow, or find their bug only in some runs. */
const names = readdirSync(directory, { recursive: isLong, encoding: "utf8" }).filter((name) => name.endsWith(".json"));

// Each history has its own servers. One after another, they would outlast all other files of CI.
describe("saved history", { concurrency: 2 }, () => {
  for (const name of names.sort())
    it(name, () => assertHistoryPasses(JSON.parse(readFileSync(join(directory, name), "utf8"))));
});
