import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { root } from "../project-root.ts";

/** "5be10154", with ".dirty" if the sources differ from it. Outside a clone, only $RELIGHT_COMMIT can tell. */
export function sourceCommit(): string | undefined {
  if (!existsSync(join(root, ".git"))) return process.env.RELIGHT_COMMIT?.slice(0, 8) || undefined;
  const git = (...args: string[]): string => spawnSync("git", args, { cwd: root, encoding: "utf8" }).stdout ?? "";
  const [commit] = /^[0-9a-f]{8}/.exec(git("rev-parse", "HEAD")) ?? [];
  return commit && git("status", "--porcelain", "--untracked-files=no") !== "" ? `${commit}.dirty` : commit;
}
