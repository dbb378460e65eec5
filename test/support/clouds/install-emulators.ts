import { existsSync } from "node:fs";
import { mkdir, mkdtemp, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { runProgram } from "../../../src/drill/servers/run-program.ts";
import { serverCache } from "../../../src/drill/servers/server-cache.ts";

const versions = { azurite: "3.37.0", "fake-gcs-server": "1.56.1" } as const;
const timeoutMs = 1_200_000;

/** Installs a program into the cache, unless it is there. Returns its directory. */
async function installed(name: keyof typeof versions, install: (into: string) => Promise<unknown>): Promise<string> {
  const directory = join(dirname(await serverCache(process.env)), `${name}-${versions[name]}`);
  if (existsSync(directory)) return directory;
  console.error(`installing ${name} ${versions[name]} into ${directory} ...`);
  await mkdir(dirname(directory), { recursive: true });
  const scratch = await mkdtemp(`${directory}.partial-`);
  try {
    await install(scratch);
    await rename(scratch, directory).catch((error: unknown) => {
      // Another test file may have installed the program meanwhile.
      if (!existsSync(directory)) throw error;
    });
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
  return directory;
}

/** Returns the script of Azurite's blob service. */
export async function installAzurite(): Promise<string> {
  const flags = ["--ignore-scripts", "--no-audit", "--no-fund"];
  const directory = await installed("azurite", (into) =>
    runProgram("npm", ["install", "--prefix", into, ...flags, `azurite@${versions.azurite}`], { timeoutMs }),
  );
  return join(directory, "node_modules", "azurite", "dist", "src", "blob", "main.js");
}

/** Returns the program. Building it needs Go. */
export async function installFakeGcs(): Promise<string> {
  const module = `github.com/fsouza/fake-gcs-server@v${versions["fake-gcs-server"]}`;
  const directory = await installed("fake-gcs-server", (into) =>
    runProgram("go", ["install", module], { timeoutMs, env: { ...process.env, GOBIN: into } }),
  );
  return join(directory, "fake-gcs-server");
}
