import { rm, symlink, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { findServer } from "../../../src/drill/servers/find-server.ts";
import { freePorts } from "../../../src/drill/servers/free-ports.ts";
import { LocalCluster } from "../../../src/drill/servers/local-cluster.ts";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";

/** One server or three, which keep their names and addresses through every event. */
export interface Servers extends AsyncDisposable {
  /** With commas between the servers. */
  readonly url: string;
  readonly mqttPorts: readonly number[];
  /** One after the other. Unless told otherwise, they accept MQTT clients afterwards. */
  restart(options?: { readonly hasMqtt: boolean }): Promise<void>;
  /** Kills all servers, and starts them with empty stores. */
  startEmpty(version?: string): Promise<void>;
}

export async function startServers(directory: string, version: string, size: 1 | 3): Promise<Servers> {
  const binary = join(directory, "nats-server");
  const install = async (wanted: string): Promise<void> => {
    await rm(binary, { force: true });
    await symlink((await findServer({ version: wanted })).path, binary);
  };
  await install(version);
  const mqttPorts = await freePorts(size);
  const configure = async (hasMqtt: boolean): Promise<void> => {
    for (const [index, port] of mqttPorts.entries())
      await writeFile(join(directory, `n${index + 1}.conf`), hasMqtt ? `mqtt { listen: "127.0.0.1:${port}" }\n` : "");
  };
  await configure(true);
  // The server takes the path as relative to its own file, which is in another temporary directory.
  const node = (name: string): { config: string } => ({ config: `include "../${basename(directory)}/${name}.conf"` });
  const cluster = size === 3 ? await LocalCluster.start({ binary, node }) : undefined;
  const all = cluster?.servers ?? [await LocalServer.start({ binary, name: "n1", ...node("n1") })];
  return {
    url: all.map(({ url }) => url).join(","),
    mqttPorts,
    async restart({ hasMqtt } = { hasMqtt: true }) {
      await configure(hasMqtt);
      for (const server of all) {
        await server.restart();
        await cluster?.ready();
      }
    },
    async startEmpty(next) {
      await Promise.all(all.map((server) => server.kill()));
      for (const { storeDirectory } of all) await rm(storeDirectory, { recursive: true });
      if (next !== undefined) await install(next);
      await Promise.all(all.map((server) => server.launch()));
      await cluster?.ready();
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(all.map((server) => server.stop()));
    },
  };
}
