import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFile, mkdir, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { connect } from "@nats-io/transport-node";
import { version } from "../../src/cli/version.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { root } from "../project-root.ts";
import { type BareCommand, bareCommand, binary, serverWithOrders } from "./bare-command.ts";

/** Notes what threads do, and which modules are read. Some commands would silently do without a thread that fails. */
const probe = `
const note = (line) => require("node:fs").appendFileSync(process.env.NOTES, line + "\\n");
const [sea, threads] = [require("node:sea"), require("node:worker_threads")];
const { getAsset } = sea;
sea.getAsset = (path, ...rest) => {
  note("read " + path);
  return getAsset(path, ...rest);
};
threads.Worker = class extends threads.Worker {
  constructor(code, options) {
    super(code, options);
    this.file = require("node:crypto").hash("md5", code);
  }
  emit(event, ...rest) {
    if (event === "message" || event === "error") note(event + " " + this.file);
    return super.emit(event, ...rest);
  }
};`;

describe("the one file, with an empty environment", () => {
  let home: string;
  let link: string;
  let relight: BareCommand;

  before(async () => {
    home = await mkdtemp(join(tmpdir(), "relight-binary-"));
    // It is far from the project, has a path that is awkward in a URL, and is started under another name.
    const copy = join(home, "prógrams #1 100%", "relight");
    await mkdir(dirname(copy));
    await copyFile(binary, copy);
    link = join(home, "backup-tool");
    await symlink(copy, link);
    relight = bareCommand(link, home);
  });
  after(() => rm(home, { recursive: true, force: true }));

  async function probed(...commands: readonly (readonly string[])[]): Promise<readonly string[]> {
    const script = join(home, "probe.cjs");
    const NOTES = join(home, "notes");
    await Promise.all([writeFile(script, probe), writeFile(NOTES, "")]);
    for (const args of commands) await bareCommand(link, home, { NODE_OPTIONS: `--require=${script}`, NOTES })(...args);
    return (await readFile(NOTES, "utf8")).trim().split("\n");
  }

  it("knows its version and its name, and takes no flags of Node", async () => {
    assert.equal((await relight("--version")).split(/[+\n]/)[0], version);
    assert.match(await relight("--help"), /^Usage: relight /);
    assert.match(await relight("completion", "bash"), /complete .* relight$/m);
    assert.match(await relight("__complete", "sna"), /^snapshots\b/m);
    await assert.rejects(relight("--eval", "1"), /: 2\n.*unknown/s);
  });

  it("has every schema", async () => {
    const names = await readdir(join(root, "schemas"));
    assert.deepEqual((await relight("schema")).trim().split("\n"), names.sort());
    assert.equal(await relight("schema", "agent"), await readFile(join(root, "schemas", "agent.json"), "utf8"));
  });

  it("has every worker", async () => {
    await using server = await serverWithOrders("2.15", { messages: 300, size: 65_536, kind: "random" });
    const nc = await connect({ servers: server.url });
    for (let index = 0; index < 20; index++) await createStream(nc, { name: `SMALL${index}` });
    await nc.close();
    const notes = await probed(
      ["account", "backup", "all", "-s", server.url],
      ["archive", "edit", "all/ORDERS", "edited", "--no-consumers"],
      ["init", "-r", "workers", "--no-encryption"],
      ["backup", "-r", "workers", "-s", server.url],
    );
    const events = [...new Set(notes.filter((line) => !line.startsWith("read ")))].map((line) => line.split(" ")[0]);
    // The workers that check, compress, edit, pack and place.
    assert.deepEqual(events, Array(5).fill("message"));
  });

  it("loads no client of a cloud for a repository in a directory", async () => {
    await relight("init", "-r", "local", "--no-encryption");
    assert.deepEqual(await probed(["snapshots", "-r", "local"]), ["read dist/program/relight.js", "read package.json"]);
  });

  it("keeps its compiled code in the user's cache", async () => {
    const cached = bareCommand(link, home, { HOME: home });
    for (let run = 0; run < 2; run++) await cached("version");
    const file = join(home, ".cache", "relight", "code", "version");
    const { mtimeMs } = await stat(file);
    await cached("version");
    assert.equal((await stat(file)).mtimeMs, mtimeMs, "the cache was not accepted");
  });

  it("serves the page", async () => {
    await relight("init", "-r", "shown", "--no-encryption");
    const child = spawn(link, ["web", "-r", "shown", "--listen", "127.0.0.1:0"], {
      cwd: home,
      env: { XDG_STATE_HOME: home },
    });
    const ended = once(child, "exit");
    try {
      const [line] = await Promise.race([once(child.stdout, "data"), ended]);
      const get = (path: string): Promise<Response> => fetch(new URL(path, String(line).trim()));
      assert.equal(await (await get("/")).text(), await readFile(join(root, "src/web/ui/index.html"), "utf8"));
      assert.match(await (await get("/licenses.txt")).text(), /^preact /m);
      const paths = ["/page.js", "/page.style.css", "/package.json", "/main.js"];
      assert.deepEqual(await Promise.all(paths.map(async (path) => (await get(path)).status)), [200, 200, 404, 404]);
    } finally {
      child.kill();
    }
    await ended;
  });
});
