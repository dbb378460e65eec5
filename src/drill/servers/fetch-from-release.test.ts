import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { serveFiles } from "../../../test/support/file-server.ts";
import { versionTeller, writeProgram } from "../../../test/support/stand-in-program.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { writeZip } from "../../../test/support/zip-writer.ts";
import { releaseArchive, releaseSource, unpackRelease } from "./fetch-from-release.ts";
import { binaryName, runProgram, serverVersionOf } from "./run-program.ts";

const version = "2.15.3";
const file = releaseArchive(version, "linux");
const folder = file.replace(/\.tar\.gz$/, "");

/** Makes a release archive: it has one folder with the archive's name. */
async function packRelease(scratch: string): Promise<Buffer> {
  await writeProgram(join(scratch, folder, binaryName), versionTeller(version));
  await writeProgram(join(scratch, folder, "LICENSE"), "a licence");
  await runProgram("tar", ["-czf", join(scratch, file), "-C", scratch, folder], { timeoutMs: 10_000 });
  return await readFile(join(scratch, file));
}

const sha256 = (content: Buffer): string => createHash("sha256").update(content).digest("hex");

/** Downloads from a release with these files. Resolves with the path of the binary. */
async function fetchFrom(scratch: string, files: Readonly<Record<string, Buffer | string>>): Promise<string> {
  const paths = Object.entries(files).map(([name, content]) => [`/mirror/v${version}/${name}`, content] as const);
  await using server = await serveFiles(new Map(paths));
  const target = join(scratch, "fetched");
  await releaseSource.fetch(version, target, { ...process.env, RELIGHT_RELEASES_URL: `${server.url}/mirror/` });
  return target;
}

describe("the official release archive", () => {
  it("uses the project's archive names", () => {
    assert.equal(releaseArchive(version, "linux", "x64"), "nats-server-v2.15.3-linux-amd64.tar.gz");
    assert.equal(releaseArchive(version, "darwin", "arm64"), "nats-server-v2.15.3-darwin-arm64.tar.gz");
    assert.equal(releaseArchive(version, "win32", "x64"), "nats-server-v2.15.3-windows-amd64.zip");
  });

  it("extracts a binary with the published checksum", () =>
    inTemporaryDirectory(async (scratch) => {
      const archive = await packRelease(scratch);
      const sums = `${"0".repeat(64)}  another-file.zip\n${sha256(archive)}  ${file}\n`;
      const target = await fetchFrom(scratch, { SHA256SUMS: sums, [file]: archive });
      assert.equal(await serverVersionOf(target), version);
      assert.ok(((await stat(target)).mode & 0o111) !== 0);
    }));

  it("extracts the server from the zip archive for Windows", async () => {
    const name = releaseArchive(version, "win32", "x64");
    const archive = writeZip(
      ["LICENSE", "README.md", "nats-server.exe"].map((file) => ({
        name: `${name.replace(/\.zip$/, "")}/${file}`,
        content: Buffer.from(`this is ${file}`),
      })),
    );
    assert.equal((await unpackRelease(archive, name, process.env)).toString(), "this is nats-server.exe");
  });

  it("refuses an archive with another checksum, even if it can be unpacked", () =>
    inTemporaryDirectory(async (scratch) => {
      const archive = await packRelease(scratch);
      const sums = `${"0".repeat(64)}  ${file}\n`;
      await assert.rejects(
        fetchFrom(scratch, { SHA256SUMS: sums, [file]: archive }),
        /checksum mismatch for .*: expected \w+, got \w+/,
      );
    }));

  it("refuses an archive that the checksums do not list", () =>
    inTemporaryDirectory(async (scratch) => {
      const archive = await packRelease(scratch);
      const sums = `${sha256(archive)}  ${file}.sig\n`;
      await assert.rejects(fetchFrom(scratch, { SHA256SUMS: sums, [file]: archive }), /does not list/);
    }));

  it("names a missing file", () =>
    inTemporaryDirectory(async (scratch) => {
      await assert.rejects(fetchFrom(scratch, {}), /SHA256SUMS: HTTP 404/);
      await assert.rejects(fetchFrom(scratch, { SHA256SUMS: `${"0".repeat(64)}  ${file}` }), /tar\.gz: HTTP 404/);
    }));

  it("says that the server does not answer", () =>
    inTemporaryDirectory(async (scratch) => {
      const env = { ...process.env, RELIGHT_RELEASES_URL: "http://127.0.0.1:1" };
      await assert.rejects(releaseSource.fetch(version, join(scratch, "fetched"), env), /127\.0\.0\.1:1/);
    }));
});
