// Needs no Docker: it writes the files of the image into a directory, and gives them the variables of the Dockerfile.

import assert from "node:assert/strict";
import { access, mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { minorOf, pinnedVersions } from "../../src/drill/servers/server-versions.ts";
import { root } from "../project-root.ts";
import { type BareCommand, bareCommand, binary, lastJson, serverWithOrders } from "./bare-command.ts";
import { writeImageFiles } from "./write-image-files.ts";

describe("the files of the image, without any source of servers", () => {
  let top: string;
  let relight: BareCommand;

  before(async () => {
    top = await mkdtemp(join(tmpdir(), "relight-image-"));
    await writeImageFiles(dirname(binary), top, () => {});
    const dockerfile = await readFile(join(root, "deploy", "docker", "Dockerfile"), "utf8");
    const paths = [...dockerfile.matchAll(/^ENV (\w+)=(\/.*)$/gm)].map(([, name, path]) => [name, `${top}${path}`]);
    const env = { ...Object.fromEntries(paths), PATH: join(top, "usr/local/bin"), RELIGHT_SERVER_SOURCES: "none" };
    relight = bareCommand("relight", top, env);
  });
  after(() => rm(top, { recursive: true, force: true }));

  it("have the manual", () => access(join(top, "usr/local/share/doc/relight/docs/web.md")));

  // The image lacks the last one, and has another patch in its place.
  for (const version of [...Object.keys(pinnedVersions), "2.14.0"]) {
    it(`drill a backup of nats-server ${version}`, async () => {
      const repository = ["-r", join(top, version)];
      await using server = await serverWithOrders(version);
      await relight("init", ...repository, "--no-encryption");
      await relight("backup", ...repository, "--server", server.url);
      const drill = lastJson(await relight("drill", "restore", ...repository, "--json"));
      assert.deepEqual([drill.ok, minorOf(String(drill.server_version))], [true, minorOf(version)]);
    });
  }
});
