import assert from "node:assert/strict";
import { join } from "node:path";
import { type RelightRun, runRelight } from "../relight-process.ts";
import type { TestSite } from "./test-site.ts";

type Words = readonly (string | readonly string[])[];

/** Runs `relight` on a repository, and asserts its exit code. */
export type InRepository = (code: number, ...words: Words) => Promise<RelightRun>;

/** Makes a repository without a password in the directory of a site or a server. */
export async function commandsIn(
  { directory }: Pick<TestSite, "directory">,
  name = "repository",
): Promise<InRepository> {
  const relight: InRepository = async (code, ...words) => {
    const run = await runRelight(directory, [...words.flat(), "-r", join(directory, name)]);
    assert.equal(run.code, code, run.stdout + run.stderr);
    return run;
  };
  await relight(0, "init", "--no-encryption");
  return relight;
}
