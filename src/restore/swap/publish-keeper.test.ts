import assert from "node:assert/strict";
import { it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import { type KeptPublishes, PublishKeeper } from "./publish-keeper.ts";

it("SW-08: publishes during a swap are reported as unrecoverable if the connection was lost", async () => {
  await using server = await LocalServer.start({ version: "2.15" });
  await using session = await openTestSession(server.url);
  const { api } = session;
  const info = await api.createStream({ name: "ORDERS", subjects: ["ORDERS.>"] });
  const listenDuring = async (event: () => Promise<void>): Promise<KeptPublishes> => {
    const keeper = new PublishKeeper({}, session, () => ({ facts: [], info }));
    await keeper.beforeBlock(info);
    await event();
    return await keeper.finish(true);
  };
  assert.deepEqual(await listenDuring(async () => {}), { notes: [], gaps: [] });

  const { gaps, notes } = await listenDuring(async () => {
    const { connection } = api;
    const clientId = connection.info?.client_id ?? 0;
    await connection.reconnect();
    await eventually(async () => assert.ok((connection.info?.client_id ?? 0) > clientId));
    await connection.flush();
  });
  assert.partialDeepStrictEqual(gaps, [{ stream: "ORDERS" }]);
  assert.match(notes.join(), /could not keep all messages .*: the connection was lost/);
});
