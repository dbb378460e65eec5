// Runs the program for Windows under wine. That is no proof for Windows itself: wine locks open files and names
// differently.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { globSync } from "node:fs";
import { mkdir, mkdtemp, open, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { connect } from "@nats-io/transport-node";
import type { LocalServer } from "../../src/drill/servers/local-server.ts";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { readStream } from "../../test/support/read-stream.ts";
import { purgeStream } from "../../test/support/stream-setup.ts";
import { debianRoot, lacking, run } from "../../test/support/systems/debian-root.ts";
import { serverWithOrders } from "./bare-command.ts";
import { buildBinaries } from "./build-binaries.ts";
import { fetchServer } from "./fetch-server.ts";

const env = {
  PATH: `/usr/lib/wine:${process.env.PATH}`,
  HOME: "/work",
  WINELOADER: "/usr/lib/wine/wine64",
  WINESERVER: "/usr/lib/wine/wineserver64",
  WINEDEBUG: "-all",
  WINEDLLOVERRIDES: "mscoree,mshtml=",
  WINEPATH: "Z:\\work\\bin",
  RELIGHT_SERVER_SOURCES: "none",
};

describe("the program for Windows, under wine", { skip: lacking("chroot") }, () => {
  let system: string;
  let server: LocalServer;
  const work = (name = ""): string => join(system, "work", name);

  /** Runs a script beside wine. All that it starts ends with it. */
  async function inWine(script: string): Promise<{ readonly code: number; readonly output: string }> {
    const mounts =
      'mount -t proc none "$0/proc"; for one in null zero random urandom; do mount --bind /dev/$one "$0/dev/$one"; done';
    const inner = `cd /work; wineserver64 -p; code=0; ${script} || code=$?; wineserver64 -k; wineserver64 -w; exit $code`;
    const args = [
      "-m",
      "-p",
      "-f",
      "--kill-child",
      "sh",
      "-ec",
      `${mounts}; exec chroot "$0" /usr/bin/dash -c "$1"`,
      system,
      inner,
    ];
    // Node for Windows cannot write to a pipe of Linux.
    await using log = await open(work("output"), "w");
    const [code] = await once(
      spawn("unshare", args, { env, stdio: ["ignore", log.fd, log.fd], timeout: 900_000 }),
      "exit",
    );
    const output = await readFile(work("output"), "utf8");
    if (process.env.RELIGHT_SHOW_OUTPUT) console.log(output);
    return { code, output };
  }

  /** Pastes a line into cmd.exe. */
  async function paste(expected: number, line: string): Promise<string> {
    await writeFile(work("line.bat"), `@${line}\r\n@exit %errorlevel%\r\n`);
    const { code, output } = await inWine("wine64 cmd /c line.bat");
    assert.equal(code, expected, `${line}\n${output}`);
    return output;
  }

  before(async () => {
    const clean = await debianRoot("wine");
    system = await mkdtemp(join(dirname(clean), "windows"));
    await run("cp", "-al", `${clean}/.`, system);
    for (const name of ["work/bin", "proc", "dev", "tmp", "etc"]) await mkdir(join(system, name), { recursive: true });
    for (const name of ["null", "zero", "random", "urandom"]) {
      await rm(join(system, "dev", name), { force: true });
      await writeFile(join(system, "dev", name), "");
    }
    await writeFile(join(system, "etc/passwd"), "root:x:0:0::/work:/usr/bin/dash\n");
    // The install script of wine would put this library in place, with the mark of wine's own.
    const zlib = await readFile(join(system, "usr/x86_64-w64-mingw32/lib/zlib1.dll"));
    zlib.fill(0, 64, 96).write("Wine builtin DLL", 64);
    await writeFile(join(system, "usr/lib/x86_64-linux-gnu/wine/x86_64-windows/zlib1.dll"), zlib);
    const [program = ""] = await buildBinaries(work("build"), ["win-x64"]);
    await run("mv", program, work("bin/relight.exe"));
    await fetchServer({ platform: "win32", arch: "x64" }, work("bin/nats-server.exe"));
    const { code, output } = await inWine("wine64 wineboot -i");
    assert.equal(code, 0, output);
    server = await serverWithOrders("2.15");
  });
  after(async () => {
    await server?.stop();
    await rm(system, { recursive: true, force: true });
  });

  it("runs setup with commands of cmd.exe, writes no unit, and leaves nothing of its drill", async () => {
    const commands = '--password-command "echo secret" --alarm-command "echo paged>> Z:\\work\\alarms"';
    const said = await paste(0, `relight setup --yes -s ${server.url} -r "Z:\\work\\my backups" ${commands}`);
    assert.match(said, /restored 1 of 1 stream/);
    assert.doesNotMatch(said, /systemd|'[A-Z]:/);
    assert.match(await readFile(work("alarms"), "utf8"), /^paged\s*$/);
    await paste(0, "relight drill restore");
    assert.deepEqual(globSync([".wine/**/*.service", ".wine/**/.scratch*"], { cwd: work() }), []);
  });

  it("restores, and suggests an undo that works when it is pasted", async () => {
    const nc = await connect({ servers: server.url });
    try {
      const orders = await readStream(nc, "ORDERS");
      await jsRequest(nc, "STREAM.DELETE.ORDERS");
      await paste(0, "relight restore latest");
      assertSameStream(orders, await readStream(nc, "ORDERS"));
      await paste(0, "relight backup");
      await purgeStream(nc, "ORDERS");
      const said = await paste(16, 'relight backup -r "Z:\\work\\my backups"');
      await paste(0, `${/^ +(relight undo .*"Z:.*?)\r?$/m.exec(said)?.[1]} --yes`);
      assert.deepEqual((await readStream(nc, "ORDERS")).messages, orders.messages);
    } finally {
      await nc.close();
    }
  });
});
