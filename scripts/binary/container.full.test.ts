// Builds the Dockerfile as it is with buildah, and runs the image with crun. Two Debian roots stand in for the images
// that it begins with, so no registry is needed.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { globSync } from "node:fs";
import { chmod, chown, mkdir, mkdtemp, readFile, realpath, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { connect } from "@nats-io/transport-node";
import { findServer } from "../../src/drill/servers/find-server.ts";
import type { LocalServer } from "../../src/drill/servers/local-server.ts";
import { addToCache } from "../../src/drill/servers/server-cache.ts";
import { pinnedVersions } from "../../src/drill/servers/server-versions.ts";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import { eventually } from "../../test/support/eventually.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { onPath } from "../../test/support/on-path.ts";
import { readStream } from "../../test/support/read-stream.ts";
import { debianRoot, lacking, run } from "../../test/support/systems/debian-root.ts";
import { root } from "../project-root.ts";
import { serverWithOrders } from "./bare-command.ts";

describe("the container image, with a read-only root and without root", { skip: lacking("buildah", "crun") }, () => {
  let top: string;
  let server: LocalServer;
  let bundle: { process: Record<string, unknown> } & Record<string, unknown>;
  let image: { readonly Env: string[]; readonly User: string; readonly Entrypoint: string[]; readonly Cmd: string[] };
  let started = 0;
  const buildah = async (...args: string[]): Promise<string> =>
    (await run("buildah", "--root", join(top, "storage"), "--runroot", join(top, "run"), ...args)).trim();

  async function makeBases(): Promise<void> {
    const base = await buildah("from", "scratch");
    await buildah("add", base, await debianRoot("base"), "/");
    await buildah("config", "--env", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", base);
    await buildah("commit", base, "localhost/debian:bookworm-slim");
    await buildah("add", base, process.execPath, "/usr/local/bin/node");
    await buildah("add", base, dirname(dirname(await realpath(onPath("npm") ?? "npm"))), "/usr/local/lib/npm");
    await buildah("run", "--isolation", "chroot", base, "ln", "-s", "../lib/npm/bin/npm-cli.js", "/usr/local/bin/npm");
    // The build takes these servers instead of downloading them.
    for (const minor of Object.keys(pinnedVersions)) {
      const { path, version } = await findServer({ version: minor });
      await addToCache(join(top, "servers"), version, path);
    }
    await buildah("add", base, join(top, "servers"), "/servers");
    const registry = (await run("npm", "config", "get", "registry")).trim();
    await buildah(
      "config",
      "--env",
      "RELIGHT_SERVER_DIRECTORY=/servers",
      "--env",
      `npm_config_registry=${registry}`,
      base,
    );
    if (process.env.NODE_EXTRA_CA_CERTS) {
      await buildah("add", base, process.env.NODE_EXTRA_CA_CERTS, "/authorities.pem");
      await buildah("config", "--env", "NODE_EXTRA_CA_CERTS=/authorities.pem", base);
    }
    await buildah("commit", base, "localhost/node:26-bookworm-slim");
  }

  before(async () => {
    top = await mkdtemp(join(dirname(await debianRoot("base")), "image"));
    await makeBases();
    const file = join(root, "deploy", "docker", "Dockerfile");
    const how = ["--pull-never", "--isolation", "chroot", "--format", "docker", "--ignorefile", `${file}.dockerignore`];
    await buildah("build", ...how, "-f", file, "-t", "relight", root);
    image = JSON.parse(await buildah("inspect", "--type", "image", "relight")).Docker.config;
    const path = await buildah("mount", await buildah("from", "--pull-never", "relight"));
    for (const volume of ["tmp", "home"]) await mkdir(join(top, volume));
    await Promise.all([chmod(join(top, "tmp"), 0o1777), chown(join(top, "home"), 1000, 1000)]);
    const bind = (volume: string, destination: string) => ({
      destination,
      source: join(top, volume),
      options: ["bind"],
    });
    const [uid, gid] = image.User.split(":").map(Number);
    bundle = {
      ociVersion: "1.0.0",
      root: { path, readonly: true },
      process: {
        cwd: "/",
        user: { uid, gid },
        env: [...image.Env, "RELIGHT_SERVER_SOURCES=none"],
        noNewPrivileges: true,
      },
      mounts: [
        { destination: "/proc", type: "proc", source: "proc" },
        { destination: "/dev", type: "tmpfs", source: "tmpfs" },
        bind("tmp", "/tmp"),
        bind("home", "/var/lib/relight"),
      ],
      // It shares this machine's loopback.
      linux: { namespaces: ["pid", "mount", "uts", "ipc"].map((type) => ({ type })) },
    };
    server = await serverWithOrders("2.14", { messages: 20_000 });
  });
  after(async () => {
    await server?.stop();
    await buildah("rm", "--all");
    await run("umount", join(top, "storage", "overlay")).catch(() => {});
    await rm(top, { recursive: true, force: true });
  });

  /** Starts a new container, which has a host name and process numbers of its own. */
  async function start(...args: readonly string[]) {
    const name = `container${++started}`;
    const words = [...image.Entrypoint, ...(args.length > 0 ? args : image.Cmd)];
    await mkdir(join(top, name));
    const settings = { ...bundle, hostname: name, process: { ...bundle.process, args: words } };
    await writeFile(join(top, name, "config.json"), JSON.stringify(settings));
    const crun = ["--root", join(top, "state"), "--cgroup-manager=disabled"];
    // crun refuses a host that mixes both versions of cgroups, although it is to use none.
    const script = 'mount -t cgroup2 none /sys/fs/cgroup; exec crun "$@"';
    const child = spawn("unshare", ["-m", "sh", "-c", script, "sh", ...crun, "run", "--bundle", join(top, name), name]);
    let output = "";
    for (const pipe of [child.stdout, child.stderr]) pipe.on("data", (text) => (output += text));
    const ended = once(child, "close").then(([code]) => code as number);
    const pid = async (): Promise<number> => JSON.parse(await readFile(join(top, "state", name, "status"), "utf8")).pid;
    return { ended, output: () => output, kill: async (signal: NodeJS.Signals) => process.kill(await pid(), signal) };
  }

  async function relight(...args: readonly string[]): Promise<string> {
    const { ended, output } = await start(...args);
    assert.equal(await ended, 0, output());
    return output();
  }

  it("runs setup with its backup and its drill, and then a restore without flags", async () => {
    const said = await relight("setup", "--yes", "-s", server.url, "-r", "/var/lib/relight/backups");
    assert.match(said, /restored 1 of 1 stream into nats-server 2\.14/);
    const nc = await connect({ servers: server.url });
    const orders = await readStream(nc, "ORDERS");
    await jsRequest(nc, "STREAM.DELETE.ORDERS");
    await relight("restore", "latest");
    assertSameStream(orders, await readStream(nc, "ORDERS"));
    await nc.close();
  });

  it("removes the messages of a killed drill when the agent starts in the next container", async () => {
    const blocks = (): readonly string[] => globSync(".scratch*/**/*.blk", { cwd: join(top, "tmp") });
    // A drill can end before the kill reaches it. Another one is started then.
    await eventually(async () => {
      const drill = await start("drill", "restore");
      let hasEnded = false;
      const ended = drill.ended.then(() => (hasEnded = true));
      await eventually(() => assert.ok(hasEnded || blocks().length > 0), 10);
      if (!hasEnded) await drill.kill("SIGKILL").finally(() => ended);
      assert.notDeepEqual(blocks(), []);
    });
    await writeFile(join(top, "home/.config/relight/relight.yaml"), "listen: 127.0.0.1:0\ndrill: false\n", {
      flag: "a",
    });
    const agent = await start();
    await eventually(() => assert.match(agent.output(), /web UI available at/));
    await agent.kill("SIGTERM");
    assert.deepEqual([await agent.ended, blocks()], [0, []]);
  });
});
