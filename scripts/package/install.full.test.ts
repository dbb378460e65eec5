import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { promisify } from "node:util";
import { emulators } from "../../test/support/clouds/emulators.ts";
import { installAzurite, installFakeGcs } from "../../test/support/clouds/install-emulators.ts";
import { useNoRealCloud } from "../../test/support/clouds/no-real-cloud.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { isLong } from "../../test/support/tested-versions.ts";
import { UnrulyS3 } from "../../test/support/unruly-s3.ts";
import { root } from "../project-root.ts";
import { largePackages } from "./client-files.ts";

const run = promisify(execFile);
const archive = join(root, "src", "formats", "testdata", "2.15.1", "MIXED.s2");

const program = `
import { readArchive } from "relight/formats";
import { snapshotStream } from "relight/jetstream";
import { openRepository } from "relight/repository";
console.log(typeof readArchive, typeof snapshotStream);
await openRepository("nowhere").catch(({ code }) => console.log(code));
`;

const storeProgram = `
import { openRepository } from "relight/repository";
const [address, s3Endpoint] = process.argv.slice(2);
const server = { server: process.env.NATS_URL, context: false };
const repository = await openRepository(address, { password: process.env.RELIGHT_PASSWORD, s3Endpoint });
await repository.backup(server);
await repository.restore(server, { streams: ["ORDERS"], as: "BY_LIBRARY" });
`;

/** Also fails to compile if the types are not found. */
const typed = `
import { connect } from "@nats-io/transport-node";
import { ArchiveInspector } from "relight/formats";
import { snapshotStream } from "relight/jetstream";
import { openRepository } from "relight/repository";
const { state } = await snapshotStream(await connect(), "ORDERS");
export const messages: number = state.messages;
// @ts-expect-error
export const text: string = state.messages;
// @ts-expect-error
export const inspector: string = new ArchiveInspector();
export const backups: readonly { readonly id: string }[] = await (await openRepository("backups")).snapshots();
`;

let scratch: string;
/** The package that `npm test` has built. */
let tarball: string;

before(async () => {
  scratch = mkdtempSync(join(tmpdir(), "relight-install-"));
  await run("npm", ["pack", "--ignore-scripts", "--pack-destination", scratch], { cwd: root });
  tarball = join(scratch, readdirSync(scratch)[0] ?? "");
});
after(() => rmSync(scratch, { recursive: true, force: true }));

/** Creates a project and installs the package. Returns its directory. */
async function install(name: string, ...args: string[]): Promise<string> {
  const project = join(scratch, name);
  mkdirSync(project);
  writeFileSync(join(project, "package.json"), '{ "type": "module" }');
  // With the versions that are installed here, npm need not ask the registry about each package.
  if (!isLong) cpSync(join(root, "package-lock.json"), join(project, "package-lock.json"));
  const flags = ["--no-audit", "--no-fund", "--prefer-offline", "--loglevel=error"];
  await run("npm", ["install", ...flags, ...args], { cwd: project });
  return project;
}

describe("the package, as npm installs it", { concurrency: true }, () => {
  /** Tests the command and one of its workers. */
  async function assertRuns(command: string): Promise<void> {
    assert.match((await run(command, ["archive", "verify", archive])).stdout, /^✓ .*: \d+ messages/);
  }

  /** Also tests all imports. `directory` contains node_modules. */
  async function assertWorks(directory: string, command = join(directory, "node_modules", ".bin", "relight")) {
    await assertRuns(command);
    writeFileSync(join(directory, "program.mjs"), program);
    const { stdout } = await run(process.execPath, ["program.mjs"], { cwd: directory });
    assert.equal(stdout, "function function\nREPOSITORY_NOT_FOUND\n");
  }

  /** Makes a repository of the present sources, including uncommitted ones. Returns its URL. */
  async function makeRepository(name: string): Promise<string> {
    const repository = join(scratch, name);
    const left = /^(?:node_modules|\.git|dist.*|testdata|.*\.(?:generated|test)\.ts)$/;
    cpSync(root, repository, { recursive: true, filter: (path) => path === root || !left.test(basename(path)) });
    const git = (...args: string[]) =>
      run("git", ["-c", "core.compression=0", "-c", "user.name=test", "-c", "user.email=test@localhost", ...args], {
        cwd: repository,
      });
    await git("init", "-q");
    await git("add", "--all");
    await git("commit", "-q", "-m", "sources");
    return `git+file://${repository}`;
  }

  // Each of these installs all dependencies again, and those from git also build again.
  if (isLong) {
    it("works installed for everybody, with a prefix", async () => {
      const prefix = join(scratch, "prefix");
      await install("global", "--global", "--prefix", prefix, tarball);
      await assertWorks(join(prefix, "lib"), join(prefix, "bin", "relight"));
    });

    it("works where dependencies are linked", async () => {
      await assertWorks(await install("linked", "--install-strategy=linked", tarball));
    });

    it("works from a git URL, of which npm makes the package itself", async () => {
      await assertWorks(await install("git", await makeRepository("repository")));
    });

    it("works from a git URL for everybody, and with all dependencies if it is packed first", async () => {
      const prefix = join(scratch, "git-prefix");
      const url = await makeRepository("global-repository");
      // This way npm moves the directory while it unpacks the dependencies, so these may be incomplete.
      const project = await install("git-global", "--global", "--prefix", prefix, url);
      await assertRuns(join(prefix, "bin", "relight"));
      await run("npm", ["pack", "--prefer-offline", url], { cwd: project });
      await run("npm", ["uninstall", "--global", "--prefix", prefix, "relight"], { cwd: project });
      await install("git-packed", "--global", "--prefix", prefix, join(project, basename(tarball)));
      await assertWorks(join(prefix, "lib"), join(prefix, "bin", "relight"));
    });
  }

  it("works packed, and TypeScript finds its types", async () => {
    const project = await install("packed", tarball);
    await assertWorks(project);
    writeFileSync(join(project, "typed.ts"), typed);
    const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
    const options = [
      "--noEmit",
      "--strict",
      "--target",
      "es2022",
      "--types",
      "node",
      "--typeRoots",
      join(root, "node_modules", "@types"),
    ];
    for (const [module, resolution] of [
      ["nodenext", "nodenext"],
      ["esnext", "bundler"],
    ] as const) {
      await run(process.execPath, [tsc, ...options, "--module", module, "--moduleResolution", resolution, "typed.ts"], {
        cwd: project,
      });
    }
  });

  it("has no maps of sources that it does not hold", async () => {
    const { stdout } = await run("tar", ["-tzf", tarball]);
    assert.match(stdout, /^package\/dist\/program\/main\.js$/m);
    assert.doesNotMatch(stdout, /\.map$|\.test\./m);
  });
});

describe("the bundles of the installed package", () => {
  let project: string;
  // The tests keep all later child processes on loopback, where npm finds no registry.
  before(async () => {
    [project] = await Promise.all([install("stores", tarball), installAzurite(), installFakeGcs()]);
    writeFileSync(join(project, "store.mjs"), storeProgram);
  });

  it("take less than 32 MB with the dependencies, and come with their licenses", () => {
    const modules = join(project, "node_modules");
    const files = readdirSync(modules, { recursive: true, encoding: "utf8" });
    const blocks = files.reduce((sum, file) => sum + Math.ceil(statSync(join(modules, file)).size / 4096), 0);
    assert.ok(blocks * 4096 < 32e6, `${blocks * 4096} bytes`);
    const licenses = readFileSync(join(modules, "relight", "dist", "LICENSES.txt"), "utf8");
    for (const name of [...largePackages, "age-encryption", "commander"]) {
      assert.ok(!files.includes(name) && licenses.includes(`\n${name} `), name);
    }
  });

  /** The command and the library each make a backup in an encrypted repository, and restore from it. */
  async function assertStoreWorks(address: string, ...s3Endpoint: string[]): Promise<void> {
    await using story = await StoryServer.start("2.15");
    await story.fill("ORDERS", 1);
    const env = { ...process.env, HOME: project, NATS_URL: story.server.url, RELIGHT_PASSWORD: "correct horse" };
    const node = (...args: string[]) => run(process.execPath, args, { cwd: project, env });
    const place = ["-r", address, ...s3Endpoint.flatMap((url) => ["--s3-endpoint", url])];
    for (const command of ["init", "backup", "restore latest ORDERS --as BY_COMMAND"])
      await node("node_modules/relight/bin/relight.js", ...command.split(" "), ...place);
    await node("store.mjs", address, ...s3Endpoint);
    for (const copy of ["BY_COMMAND", "BY_LIBRARY"])
      assert.equal((await story.session.api.streamInfo(copy)).state.messages, 64);
  }

  it("work with S3", async () => {
    useNoRealCloud();
    await using s3 = await UnrulyS3.start();
    await assertStoreWorks(`s3://${s3.bucket}/nats`, s3.endpoint);
  });

  for (const [name, start] of emulators) {
    it(`work with ${name}`, async () => {
      await using emulator = await start();
      emulator.use();
      await assertStoreWorks(`${await emulator.makeBucket()}/nats`);
    });
  }
});
