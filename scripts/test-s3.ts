// npm run test:s3: runs the store tests against a real S3 server. The argument selects the server:
//   (none)                  versitygw from $VERSITYGW, or built with Go
//   minio                   MinIO from PATH, or from conda-forge with micromamba, mamba or conda
//   /path/to/program        either of them
//   http://127.0.0.1:9000   a running server, with credentials from the AWS variables
// The tests create buckets and remove them.
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { onPath } from "./measure-command.ts";
import { runOnServers } from "./run-on-servers.ts";

const cache = join(process.env.XDG_CACHE_HOME ?? join(homedir(), ".cache"), "relight");

function run(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): void {
  console.error(`${program} ${args.join(" ")} ...`);
  const { status } = spawnSync(program, args, { env: { ...process.env, ...env }, stdio: "inherit" });
  if (status !== 0) process.exit(1);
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
    console.error("There is no minio on PATH, and no micromamba, mamba or conda to install it with.");
    process.exit(1);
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

const [wanted] = process.argv.slice(2);
process.env.RELIGHT_TEST_S3 = wanted === "minio" ? findMinio() : (wanted ?? process.env.VERSITYGW ?? findVersitygw());
await runOnServers(["2.15"], ["src/repository/store/s3/s3-store.full.test.ts", "src/cli/amazon-buckets.test.ts"]);
