import assert from "node:assert/strict";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { LocalServer } from "../../drill/servers/local-server.ts";
import { ServerTurns } from "./server-turns.ts";

it("SH-14: no two processes have the turn at once", async () => {
  await using server = await LocalServer.start({ version: "2.15" });
  let [holders, most] = [0, 0];
  const process = async (): Promise<void> => {
    const connection = await connect({ servers: server.url });
    using turns = new ServerTurns({ connection, inboxPrefix: undefined });
    for (let round = 0; round < 15; round++) {
      const end = await turns.take();
      most = Math.max(most, ++holders);
      await sleep(2);
      holders--;
      end();
    }
    await connection.drain();
  };
  await Promise.all(Array.from({ length: 6 }, process));
  assert.equal(most, 1);
});
