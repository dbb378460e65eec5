import { dirname, join } from "node:path";
import { runProgram } from "../../../src/drill/servers/run-program.ts";
import { serverCache } from "../../../src/drill/servers/server-cache.ts";

const version = "0.18";

/** Finds restic in $RESTIC, PATH or the project's cache. Otherwise installs it there from conda-forge. */
export async function findRestic(): Promise<string> {
  const prefix = join(dirname(await serverCache(process.env)), "restic", version);
  const cached = join(prefix, "bin", "restic");
  for (const path of [process.env.RESTIC ?? "restic", cached]) {
    const said = await runProgram(path, ["version"], { timeoutMs: 20_000 }).catch(() => "");
    if (said.startsWith(`restic ${version}.`)) return path;
  }
  console.error(`installing restic ${version} with micromamba ...`);
  const install = ["create", "--yes", "--prefix", prefix, "--channel", "conda-forge", `restic=${version}`];
  await runProgram("micromamba", install, { timeoutMs: 600_000 }).catch((cause: unknown) => {
    throw new Error(`this case needs restic ${version}: put it on PATH, or its path into RESTIC`, { cause });
  });
  return cached;
}
