import { createHash } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { timeoutSignal } from "../../system/until.ts";
import { inScratch, runProgram, type ServerSource } from "./run-program.ts";
import { zipMember } from "./zip-member.ts";

const officialReleases = "https://github.com/nats-io/nats-server/releases/download";

/** Processors whose name in the release differs from Node's. Source: nats-server `.goreleaser.yml`. */
const processors: Readonly<Record<string, string>> = { x64: "amd64", arm: "arm7", ia32: "386" };

/** The official release archive, checked against its published checksum. $RELIGHT_RELEASES_URL names a mirror. */
export const releaseSource: ServerSource = {
  name: "release",
  title: "the official release archive",
  fetch: async (version, target, env, other, { signal } = {}) => {
    const base = `${(env.RELIGHT_RELEASES_URL || officialReleases).replace(/\/+$/, "")}/v${version}`;
    const file = releaseArchive(version, other?.platform, other?.arch);
    // The small file comes first, so that a missing network is noticed soon.
    const sums = await download(`${base}/SHA256SUMS`, 10_000, signal);
    const expected = sums
      .toString("utf8")
      .split("\n")
      .map((line) => line.trim().split(/\s+\*?/))
      .find(([, name]) => name === file)?.[0];
    if (!expected) throw new Error(`${base}/SHA256SUMS does not list ${file}`);
    const archive = await download(`${base}/${file}`, 600_000, signal);
    const actual = createHash("sha256").update(archive).digest("hex");
    if (actual !== expected.toLowerCase()) {
      throw new Error(`checksum mismatch for ${base}/${file}: expected ${expected}, got ${actual}`);
    }
    await writeFile(target, await unpackRelease(archive, file, env), { mode: 0o755 });
  },
};

/** The name of the archive for a machine. Default: this one. */
export function releaseArchive(
  version: string,
  platform: string = process.platform,
  arch: string = process.arch,
): string {
  const system = platform === "win32" ? "windows" : platform;
  return `nats-server-v${version}-${system}-${processors[arch] ?? arch}${platform === "win32" ? ".zip" : ".tar.gz"}`;
}

/** Reads the server from a release archive, which has it in a folder with the archive's name. */
export async function unpackRelease(archive: Buffer, file: string, env: NodeJS.ProcessEnv): Promise<Buffer> {
  if (file.endsWith(".zip")) return zipMember(archive, (name) => /^[^/]+\/nats-server\.exe$/.test(name));
  return await inScratch(async (directory) => {
    const path = join(directory, file);
    const program = `${file.replace(/\.tar\.gz$/, "")}/nats-server`;
    await writeFile(path, archive);
    await runProgram("tar", ["-xzf", path, "-C", directory, program], { timeoutMs: 600_000, env });
    return await readFile(join(directory, program));
  });
}

async function download(url: string, timeoutMs: number, signal?: AbortSignal): Promise<Buffer> {
  try {
    const timeout = timeoutSignal({}, timeoutMs);
    const response = await fetch(url, { signal: signal ? AbortSignal.any([signal, timeout]) : timeout });
    if (response.ok) return Buffer.from(await response.arrayBuffer());
    throw new Error(`HTTP ${response.status}`);
  } catch (error) {
    const { message, cause } = error as Error;
    throw new Error(`${url}: ${cause instanceof Error && cause.message ? cause.message : message}`);
  }
}
