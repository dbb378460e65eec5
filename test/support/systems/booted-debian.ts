import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rm, rmdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { eventually } from "../eventually.ts";
import { debianRoot, run } from "./debian-root.ts";

const cgroups = ["/sys/fs/cgroup/unified", "/sys/fs/cgroup"].find((path) =>
  existsSync(join(path, "cgroup.controllers")),
);

/** A copy of a clean Debian that runs under its own systemd, with a network of its own that has only loopback. */
export class BootedDebian implements AsyncDisposable {
  /** Its root, as this machine sees it. */
  readonly root: string;
  readonly #cgroup: string;
  readonly #launcher: ChildProcess;

  private constructor(root: string) {
    this.root = root;
    this.#cgroup = join(cgroups ?? "", `relight-${basename(root)}`);
    // systemd-nspawn expects a host with systemd. In namespaces of its own, it gets along without one.
    const inner = `mount -t tmpfs none /run; mount -t cgroup2 none /sys/fs/cgroup
      exec systemd-nspawn -q -b -D "$0" -M test --private-network --register=no --keep-unit --console=passive`;
    const outer = `mkdir "$0"; echo $$ > "$0/cgroup.procs"; exec unshare -m -C -p -f --mount-proc --kill-child sh -ec "$1" "$2"`;
    this.#launcher = spawn("sh", ["-ec", outer, this.#cgroup, inner, root], { stdio: ["ignore", 2, 2] });
  }

  static async boot(): Promise<BootedDebian> {
    const clean = await debianRoot("systemd");
    // Not in TMPDIR, which may be in memory or refuse programs.
    const root = await mkdtemp(join(dirname(clean), "booted"));
    await run("cp", "-a", `${clean}/.`, root);
    await mkdir(join(root, "work"));
    const debian = new BootedDebian(root);
    try {
      await eventually(() => debian.succeed("systemctl is-active multi-user.target"), 500);
    } catch (error) {
      await debian[Symbol.asyncDispose]();
      throw error;
    }
    return debian;
  }

  /** Runs a script as root. The output has stderr too. */
  async run(script: string): Promise<{ readonly code: number; readonly output: string }> {
    const init = (await readFile(join(this.#cgroup, "payload/init.scope/cgroup.procs"), "utf8")).trim();
    const args = ["-a", "-r", "-w", "-t", init, "sh", "-ec", `exec 2>&1; cd /work\n${script}`];
    const env = { PATH: "/usr/sbin:/usr/bin:/sbin:/bin", HOME: "/root", LANG: "C.UTF-8" };
    return await new Promise((resolve) =>
      execFile("nsenter", args, { env, timeout: 600_000 }, (error, stdout, stderr) =>
        resolve({ code: error ? Number(error.code ?? 1) : 0, output: stdout + stderr }),
      ),
    );
  }

  /** The same, but it rejects unless the script succeeds. */
  async succeed(script: string): Promise<string> {
    const { code, output } = await this.run(script);
    if (process.env.RELIGHT_SHOW_OUTPUT) console.log(`# ${script}\n${output}`);
    if (code !== 0) throw new Error(`${script}\nended with ${code}:\n${output}`);
    return output;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#launcher.kill("SIGKILL")) await once(this.#launcher, "exit");
    await eventually(() => removeCgroup(this.#cgroup), 200);
    await rm(this.root, { recursive: true, force: true });
  }
}

async function removeCgroup(path: string): Promise<void> {
  if (!existsSync(path)) return;
  for (const entry of await readdir(path, { withFileTypes: true }))
    if (entry.isDirectory()) await removeCgroup(join(path, entry.name));
  await rmdir(path);
}
