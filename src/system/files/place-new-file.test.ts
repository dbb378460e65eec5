import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { withoutLinks } from "../../../test/support/without-links.ts";
import { placeNewFile } from "./place-new-file.ts";

describe("a new file on a volume without hard links", () => {
  for (const code of ["EPERM", "ENOTSUP", "ENOSYS", "EMLINK"]) {
    it(`RP-78: gets its name for one of several writers, and the others keep their files (${code})`, () =>
      inTemporaryDirectory(async (directory) => {
        using _ = withoutLinks(code);
        const writers = ["a", "b", "c", "d"];
        for (const name of writers) writeFileSync(join(directory, name), name);
        const target = join(directory, "target");
        const placed = await Promise.all(writers.map((name) => placeNewFile(join(directory, name), target)));
        const won = writers.filter((_name, index) => placed[index]);
        assert.deepEqual(won, [readFileSync(target, "utf8")]);
        assert.deepEqual(readdirSync(directory).sort(), [...writers.filter((name) => name !== won[0]), "target"]);
      }));
  }

  it("RP-78: is not held up by a writer that stopped at the last step, and is not replaced when that one wakes up", () =>
    inTemporaryDirectory(async (directory) => {
      using _ = withoutLinks();
      const gate = join(directory, ".target.gate.partial");
      const target = join(directory, "target");
      mkdirSync(gate);
      writeFileSync(join(gate, "asleep"), "asleep");
      writeFileSync(join(directory, "awake"), "awake");
      assert.ok(await placeNewFile(join(directory, "awake"), target));
      assert.throws(() => renameSync(join(gate, "asleep"), target), { code: "ENOENT" });
      assert.equal(readFileSync(target, "utf8"), "awake");
    }));
});
