import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { onPath } from "./on-path.ts";

const cache = join(process.env.XDG_CACHE_HOME ?? join(homedir(), ".cache"), "relight");

function run(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): void {
  console.error(`${program} ${args.join(" ")} ...`);
  const { status } = spawnSync(program, args, { env: { ...process.env, ...env }, stdio: "inherit" });
  if (status !== 0) throw new Error(`${program} ended with ${status}`);
}

function findVersitygw(): string {
  const built = join(cache, "bin", "versitygw");
  if (!existsSync(built)) {
    run("go", ["install", "github.com/versity/versitygw/cmd/versitygw@latest"], { GOBIN: join(cache, "bin") });
  }
  return built;
}

function findMinio(): string {
  const installed = join(cache, "minio", "bin", "minio");
  const found = onPath("minio") ?? (existsSync(installed) ? installed : undefined);
  if (found) return found;
  const conda = ["micromamba", "mamba", "conda"].find(onPath);
  if (conda === undefined) {
    throw new Error("There is no minio on PATH, and no micromamba, mamba or conda to install it with.");
  }
  run(conda, [
    "create",
    "--yes",
    "--quiet",
    "--prefix",
    join(cache, "minio"),
    "--channel",
    "conda-forge",
    "minio-server",
  ]);
  return installed;
}

/**
 * The real S3 server for tests, as a program's path or an address. Tests create buckets in it and remove them.
 * RELIGHT_TEST_S3 chooses it:
 *
 *     (not set)               versitygw from $VERSITYGW, or built with Go
 *     minio                   MinIO from PATH, or from conda-forge with micromamba, mamba or conda
 *     /path/to/program        either of them
 *     http://127.0.0.1:9000   a running server, with credentials from the AWS variables
 */
export function findS3Server(): string {
  const wanted = process.env.RELIGHT_TEST_S3;
  return wanted === "minio" ? findMinio() : (wanted ?? process.env.VERSITYGW ?? findVersitygw());
}
