import { existsSync } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { completionScripts } from "../../src/cli/output/completion-script.ts";
import { packagedUnit } from "../../src/cli/setup/service-files.ts";
import { version as ownVersion } from "../../src/cli/version.ts";
import { goInstall } from "../../src/drill/servers/fetch-from-go.ts";
import { packagedServers } from "../../src/drill/servers/find-server.ts";
import { inScratch, type Machine, runProgram } from "../../src/drill/servers/run-program.ts";
import { serverCache } from "../../src/drill/servers/server-cache.ts";
import { onPath } from "../../test/support/on-path.ts";
import { renderManPage } from "../docs/render-man-page.ts";
import { root } from "../project-root.ts";
import { fetchServer } from "./fetch-server.ts";
import { manualFiles } from "./manual-files.ts";

const nfpmVersion = "2.43.4";
const documents = "/usr/share/doc/relight";

export interface PackageRequest {
  readonly arch: Machine["arch"];
  /** The one file for that processor. LICENSES.txt is beside it. */
  readonly program: string;
  readonly output: string;
  /** Default: that of Relight. */
  readonly version?: string;
}

/** Makes a deb and an rpm with nfpm, and returns their paths. */
export function buildPackages(request: PackageRequest): Promise<Readonly<Record<"deb" | "rpm", string>>> {
  const { arch, output, version = ownVersion } = request;
  return inScratch(async (scratch) => {
    const settings = join(scratch, "nfpm.json");
    await writeFile(settings, JSON.stringify(describe(arch, version, await contentsOf(request, scratch))));
    const paths = {
      deb: join(output, `relight_${version}_${arch === "x64" ? "amd64" : "arm64"}.deb`),
      rpm: join(output, `relight-${version}-1.${arch === "x64" ? "x86_64" : "aarch64"}.rpm`),
    };
    const nfpm = await findNfpm();
    for (const [packager, target] of Object.entries(paths)) {
      const args = ["package", "--config", settings, "--packager", packager, "--target", target];
      await runProgram(nfpm, args, { timeoutMs: 900_000 });
    }
    return paths;
  });
}

async function contentsOf({ arch, program }: PackageRequest, scratch: string): Promise<readonly object[]> {
  const file = (src: string, dst: string, mode = 0o644): object => ({ src, dst, file_info: { mode } });
  const written = async (content: string | Uint8Array, dst: string): Promise<object> => {
    const path = join(scratch, dst.replaceAll("/", "_"));
    await writeFile(path, content);
    return file(path, dst);
  };
  const server = join(scratch, "nats-server");
  const serverVersion = await fetchServer({ platform: "linux", arch }, server);
  const servers = `${packagedServers}/${serverVersion}`;
  const notice = `nats-server ${serverVersion} is by the NATS Authors, under this license.\n\n`;
  const units = [
    "relight-agent.service",
    "relight-backup.service",
    "relight-backup.timer",
    "relight-.service.d/hardening.conf",
  ];
  const manual = manualFiles();
  // An rpm removes only the directories that it names.
  const ofManual = new Set(manual.map((path) => dirname(`${documents}/${path}`)));
  const directories = [dirname(packagedServers), packagedServers, servers, ...ofManual];
  return [
    ...[...directories, `${dirname(packagedUnit)}/relight-.service.d`].map((dst) => ({ dst, type: "dir" })),
    file(program, "/usr/bin/relight", 0o755),
    file(join(dirname(program), "LICENSES.txt"), `${documents}/copyright`),
    ...manual.map((path) => file(join(root, path), `${documents}/${path}`)),
    file(server, `${servers}/nats-server`, 0o755),
    await written(notice + (await readFile(join(root, "LICENSE"), "utf8")), `${servers}/LICENSE`),
    ...units.map((name) => file(join(root, "deploy", "systemd", name), `${dirname(packagedUnit)}/${name}`)),
    await written(gzipSync(renderManPage(), { level: 9 }), "/usr/share/man/man1/relight.1.gz"),
    await written(completionScripts.bash, "/usr/share/bash-completion/completions/relight"),
    await written(completionScripts.fish, "/usr/share/fish/vendor_completions.d/relight.fish"),
    { ...(await written(completionScripts.zsh, "/usr/share/zsh/vendor-completions/_relight")), packager: "deb" },
    { ...(await written(completionScripts.zsh, "/usr/share/zsh/site-functions/_relight")), packager: "rpm" },
  ];
}

function describe(arch: Machine["arch"], version: string, contents: readonly object[]): object {
  const script = (name: string): string => join(root, "deploy", "packages", `${name}.sh`);
  const scripts = { postinstall: script("after-install"), preremove: script("before-removal") };
  return {
    name: "relight",
    arch: arch === "x64" ? "amd64" : arch,
    version,
    section: "admin",
    maintainer: "The Relight project",
    description: "Disaster recovery for NATS JetStream",
    license: "Apache-2.0",
    contents,
    scripts,
    // The name of the host that builds it is nobody's business.
    rpm: { buildhost: "localhost" },
    overrides: {
      deb: {
        depends: ["libc6 (>= 2.28)", "libstdc++6", "libatomic1", "passwd"],
        scripts: { ...scripts, postremove: script("after-removal") },
      },
      rpm: { depends: ["glibc >= 2.28", "libstdc++", "libatomic", "shadow-utils", "grep"] },
    },
  };
}

/** On PATH, or built with Go into Relight's cache. */
async function findNfpm(): Promise<string> {
  const cached = join(dirname(await serverCache(process.env)), `nfpm-${nfpmVersion}`, "nfpm");
  const found = onPath("nfpm") ?? (existsSync(cached) && cached);
  if (found) return found;
  await mkdir(dirname(cached), { recursive: true });
  await goInstall(`github.com/goreleaser/nfpm/v2/cmd/nfpm@v${nfpmVersion}`, "nfpm", cached, process.env).catch(
    (error: Error) =>
      Promise.reject(new Error(`the deb and the rpm need nfpm on PATH, or Go to build it: ${error.message}`)),
  );
  return cached;
}
