import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { it } from "node:test";
import type { Clock } from "../../system/clock.ts";
import { systemClock } from "../../system/clock.ts";
import { connect } from "./connect.ts";
import type { ConnectionSettings } from "./connection-settings.ts";
import { resolveConnectionSettings } from "./resolve-connection-settings.ts";

/** Three servers that announce each other, as those of a cluster do. They answer every login with `refusal`, if set. */
async function standInCluster(refusal?: string) {
  const sockets = new Set<Socket>();
  const addresses: string[] = [];
  const cluster = { refusal, refused: [] as number[] };
  const servers = [0, 1, 2].map(() =>
    createServer((socket) => {
      sockets.add(socket.on("error", () => {}));
      const greeting = { version: "2.15.0", cluster: "C", max_payload: 1_000, connect_urls: addresses };
      socket.write(`INFO ${JSON.stringify(greeting)}\r\n`);
      socket.on("data", (bytes) => {
        if (!bytes.includes("PING")) return;
        if (cluster.refusal === undefined) return void socket.write("PONG\r\n");
        cluster.refused.push(performance.now());
        socket.end(`-ERR '${cluster.refusal}'\r\n`);
      });
    }).listen(0, "127.0.0.1"),
  );
  await Promise.all(servers.map((server) => once(server, "listening")));
  addresses.push(...servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`));
  const disconnect = (): void => sockets.forEach((socket) => void socket.destroy());
  const settings: ConnectionSettings = {
    ...resolveConnectionSettings({ server: addresses[0], context: false }, {}),
    credentials: { kind: "issued", issue: async () => ({ kind: "none" }) },
  };
  const stop = (): void => {
    disconnect();
    for (const server of servers) server.close();
  };
  return Object.assign(cluster, { settings, disconnect, [Symbol.dispose]: stop });
}

const hurried: Clock = { ...systemClock, monotonic: () => 12 * systemClock.monotonic() };

for (const [refusal, code] of [
  ["Authorization Violation", "AUTH_FAILED"],
  ["maximum account active connections exceeded", "CONNECT_FAILED"],
] as const) {
  it(`logs in once if a cluster says: ${refusal}`, async () => {
    using cluster = await standInCluster(refusal);
    await assert.rejects(connect(cluster.settings), { code, message: new RegExp(refusal) });
    assert.equal(cluster.refused.length, 1);
  });

  it(`pauses between reconnects, and ends them, if a cluster says: ${refusal}`, async () => {
    using cluster = await standInCluster();
    const connection = await connect(cluster.settings, { clock: hurried });
    cluster.refusal = refusal;
    cluster.disconnect();
    assert.match(String(await connection.closed()), new RegExp(refusal));
    const { refused } = cluster;
    assert.ok(refused.length <= 4, `${refused.length} logins`);
    for (const [at, time] of refused.slice(1).entries()) assert.ok(time - (refused[at] ?? 0) > 450);
  });
}
