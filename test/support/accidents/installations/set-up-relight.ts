import { mkdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { freePorts } from "../../../../src/drill/servers/free-ports.ts";
import { serverCache } from "../../../../src/drill/servers/server-cache.ts";
import { AgentProcess } from "../../agent-process.ts";
import { PageClient } from "../../page-client.ts";
import type { Installation } from "./installation.ts";
import type { Host } from "./start-installation.ts";
import { Terminal } from "./terminal.ts";

const webUser = "alice";

/** Runs `relight setup`, which makes the first backup. Returns the address of the web UI. */
export async function setUpRelight({ home }: Host, { setupFlags }: Installation, hasWebUser: boolean): Promise<string> {
  const directory = join(home, "relight");
  await mkdir(directory, { recursive: true });
  // Setup checks the service with only these variables.
  const variables = [`RELIGHT_CACHE=${dirname(await serverCache(process.env))}`, "AWS_EC2_METADATA_DISABLED=true"];
  if (process.env.RELIGHT_SERVER_SOURCES)
    variables.push(`RELIGHT_SERVER_SOURCES=${process.env.RELIGHT_SERVER_SOURCES}`);
  await writeFile(join(directory, "environment"), `${variables.join("\n")}\n`, { mode: 0o600 });
  const [port] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  await new Terminal(home).run([
    ...["setup", "--yes", "--repository", join(home, "repository"), "--listen", address, ...setupFlags],
    // With this RPO the agent starts no backup between the last messages and an accident.
    ...["--rpo", "24h"],
    ...(hasWebUser ? ["--web-user", webUser] : []),
  ]);
  return `http://${address}`;
}

/** Starts the agent with the configuration file that setup has written, and signs in to its web UI. */
export async function openWebUi(
  { home, resources }: Host,
  { isClustered }: Installation,
  address: string,
): Promise<PageClient> {
  const configPath = join(home, "relight", "relight.yaml");
  const config = await readFile(configPath, "utf8");
  const withRecovery = config.replace(/^( +- )restore$/m, "$1restore\n$1recover");
  const settings = [isClustered ? withRecovery : config, "drill: false", "verify: {every: never}"];
  await resources.use(new AgentProcess(home, configPath, settings)).says("working");
  const password = (await readFile(join(home, "relight", `password-of-${webUser}`), "utf8")).trim();
  return await PageClient.signIn(address, { user: webUser, password });
}
