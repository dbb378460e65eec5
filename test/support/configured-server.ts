import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { LocalServer } from "../../src/drill/servers/local-server.ts";

/** A nats-server on loopback with a configuration made by the test. */
export interface ConfiguredServer {
  /** The host and port for clients: "127.0.0.1:40123". */
  readonly address: string;
  readonly port: number;
  /** The host and port for WebSockets. Empty if they are not configured. */
  readonly webSocketAddress: string;
  stop(): Promise<void>;
}

/**
 * Starts a nats-server 2.15 with further configuration: users, TLS, `websocket` on port -1, an operator.
 *
 * Throws SERVER_NOT_FOUND, SERVER_START_FAILED.
 */
export async function startConfiguredServer(config: string): Promise<ConfiguredServer> {
  // By default a server gives a client 2 s for each of these, which a busy machine can miss.
  const patient = config.replace(/\b(?:authorization|tls) \{/g, "$& timeout: 60\n");
  const server = await LocalServer.start({ version: "2.15", config: patient });
  return {
    address: `127.0.0.1:${server.port}`,
    port: server.port,
    webSocketAddress: await webSocketAddress(join(server.directory, "ports")),
    stop: () => server.stop(),
  };
}

/** Servers write the ports that the system chose to a file. Source: nats-server `server/server.go` (`Ports`). */
async function webSocketAddress(folder: string): Promise<string> {
  const name = (await readdir(folder)).find((entry) => entry.endsWith(".ports"));
  const ports = name === undefined ? {} : (JSON.parse(await readFile(join(folder, name), "utf8")) as Ports);
  const url = ports.websocket?.[0];
  return url === undefined ? "" : `127.0.0.1:${new URL(url).port}`;
}

interface Ports {
  readonly websocket?: readonly string[];
}
