// The files for other systems cannot run here, so this looks at their form. With qemu-user and Debian's libraries for
// arm64 (libc6-arm64-cross, libstdc++6-arm64-cross, libatomic1-arm64-cross) it also runs the one for linux-arm64.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { onPath } from "../../test/support/on-path.ts";
import { root } from "../project-root.ts";
import { bareCommand, binary } from "./bare-command.ts";
import { buildBinaries } from "./build-binaries.ts";
import { ownTarget, programSuffix, targets } from "./node-programs.ts";

const sha256 = (bytes: Buffer): string => createHash("sha256").update(bytes).digest("hex");

describe("the files for all systems", () => {
  let build: string;
  const read = (name: string): Promise<Buffer> => readFile(join(build, name));
  const names = targets.map((target) => `relight-${target}${programSuffix(target)}`);

  before(async () => {
    build = await mkdtemp(join(tmpdir(), "relight-systems-"));
    await buildBinaries(build, targets);
  });
  after(() => rm(build, { recursive: true, force: true }));

  it("have checksums, which another build repeats", async () => {
    const sums = (await read("SHA256SUMS")).toString();
    const files = ["LICENSES.txt", "relight.cdx.json", ...names].sort();
    assert.equal(
      sums,
      (await Promise.all(files.map(async (name) => `${sha256(await read(name))}  ${name}\n`))).join(""),
    );
    assert.ok(sums.includes(`${sha256(await readFile(binary))}  relight-${ownTarget()}`));
  });

  it("come with the licenses of Node and of every dependency", async () => {
    const licenses = (await read("LICENSES.txt")).toString();
    const { dependencies } = JSON.parse(await readFile(join(root, "package.json"), "utf8"));
    for (const name of ["Node.js", "preact", ...Object.keys(dependencies)]) {
      assert.ok(licenses.includes(`=\n${name} `), name);
    }
  });

  it("hold Relight, and are switched to start it", async () => {
    const schema = await readFile(join(root, "schemas", "agent.json"));
    for (const name of names) {
      const program = await read(name);
      assert.ok(program.includes(schema), name);
      assert.ok(program.includes("NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2:1"), name);
    }
  });

  it("have a signature of every page for macOS", async () => {
    const program = await read("relight-darwin-arm64");
    assert.deepEqual([program.readUInt32LE(0), program.readUInt32LE(4)], [0xfeedfacf, 0x0100000c]);
    const lastCommand = 32 + program.readUInt32LE(20) - 16;
    const [command, , at = 0, size = 0] = [0, 4, 8, 12].map((offset) => program.readUInt32LE(lastCommand + offset));
    assert.deepEqual([command, at + size], [0x1d, program.length]);
    const directory = program.subarray(at + program.readUInt32BE(at + 16));
    const pages = Array.from({ length: Math.ceil(at / 4096) }, (_, page) =>
      sha256(program.subarray(page * 4096, Math.min(at, (page + 1) * 4096))),
    );
    assert.ok(directory.toString("hex", directory.readUInt32BE(16)) === pages.join(""));
  });

  it("have no rest of Node's signature for Windows", async () => {
    const program = await read("relight-win-x64.exe");
    const header = program.readUInt32LE(0x3c);
    assert.deepEqual([program.readUInt16LE(header + 4), program.readBigUInt64LE(header + 168)], [0x8664, 0n]);
    const lastSection = header + 264 + 40 * (program.readUInt16LE(header + 6) - 1);
    assert.equal(program.readUInt32LE(lastSection + 16) + program.readUInt32LE(lastSection + 20), program.length);
  });

  const qemu = onPath("qemu-aarch64");
  const libraries = "/usr/aarch64-linux-gnu";
  const skip = !(qemu && existsSync(join(libraries, "lib", "libatomic.so.1"))) && "qemu or its libraries are missing";
  it("run on linux-arm64, with a worker and the kernels", { skip }, async () => {
    const archive = join(root, "src", "formats", "testdata", "2.15.1", "MIXED.s2");
    const args = ["-L", libraries, "relight-linux-arm64", "archive", "verify", archive];
    assert.match(await bareCommand(qemu ?? "", build)(...args), /^✓ .*: 53 messages/);
  });
});
