import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { describe, it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { connectAsSystem } from "../../../test/support/recovery-cluster.ts";
import { pauseServer, resumeServer } from "../../../test/support/server-signals.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { LocalCluster } from "../../drill/servers/local-cluster.ts";
import { ServerAddresses } from "./server-addresses.ts";
import { signOfLife } from "./server-liveness.ts";

/** Probes a port on loopback that answers as given. */
async function asked(kind: "client" | "monitor", answer: (socket: Socket) => void): Promise<string | null> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket.on("error", () => {}));
    answer(socket);
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  try {
    return await signOfLife({}, "n3", [{ host: "127.0.0.1", port, kind }]);
  } finally {
    for (const socket of sockets) socket.destroy();
    server.close();
    await once(server, "close");
  }
}

const info = (name: string): string => `INFO {"server_id":"NX","server_name":"${name}","version":"2.15.1"}\r\n`;

describe("a sign of life of a server that the cluster does not hear", () => {
  it("UN-05: is its name on the client port, or on the monitoring port, which opens before it has read its store", async () => {
    assert.match(
      (await asked("client", (socket) => socket.write(info("n3")))) ?? "",
      /^the server responds at 127\.0\.0\.1:\d+$/,
    );
    const monitor = (socket: Socket): void => {
      socket.once("data", () => socket.end('HTTP/1.0 200 OK\r\n\r\n{\n  "server_name": "n3",\n  "port": 4222\n}'));
    };
    assert.match((await asked("monitor", monitor)) ?? "", /^the server responds at/);
  });

  it("is a port that accepts connections but sends nothing, like a suspended process", async () => {
    assert.match((await asked("client", () => {})) ?? "", /accepts connections but does not respond$/);
  });

  it("is not another server's name, a closed connection, or a closed port", async () => {
    assert.equal(await asked("client", (socket) => socket.write(info("n4"))), null);
    assert.equal(await asked("client", (socket) => socket.end()), null);
    assert.equal(await signOfLife({}, "n3", [{ host: "127.0.0.1", port: 1, kind: "client" }]), null);
    assert.equal(await signOfLife({}, "n3", []), null);
  });
});

/** Repeats the queries, because late answers on a busy machine are ignored. */
async function learnt(cluster: LocalCluster, system: NatsConnection): Promise<ServerAddresses> {
  for (let tries = 0; ; tries++) {
    const addresses = new ServerAddresses();
    await addresses.learn({}, system);
    if (tries === 10 || cluster.servers.every(({ name }) => addresses.of(name).length > 0)) return addresses;
  }
}

describe("the addresses of servers", () => {
  for (const version of testedVersions(["2.10", "2.15"], "2.9")) {
    it(`${version}: are known for each, and remain for a server that was suspended or died later`, async () => {
      await using cluster = await LocalCluster.start({ version });
      const system = await connectAsSystem(cluster.url);
      try {
        const addresses = await learnt(cluster, system);
        for (const { name, port } of cluster.servers) {
          assert.deepEqual(addresses.of(name), [{ host: "127.0.0.1", port, kind: "client" }]);
        }
        assert.deepEqual(addresses.of("n9"), []);
        const node = cluster.node("n3");
        await pauseServer(node);
        assert.match(
          (await signOfLife({}, "n3", addresses.of("n3"))) ?? "",
          /accepts connections but does not respond$/,
        );
        resumeServer(node);
        assert.match((await signOfLife({}, "n3", addresses.of("n3"))) ?? "", /^the server responds at/);
        await node.kill();
        assert.equal(await signOfLife({}, "n3", addresses.of("n3")), null);
      } finally {
        await system.close();
      }
    });
  }
});
