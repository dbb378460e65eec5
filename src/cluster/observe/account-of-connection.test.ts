import assert from "node:assert/strict";
import { it } from "node:test";
import { connect } from "@nats-io/transport-node";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { isLong } from "../../../test/support/tested-versions.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import { accountOfConnection, listAccount } from "./account-view.ts";

const version = isLong ? "2.9" : "2.10";

it(`nats-server ${version} tells the account of a connection; without an answer it is not known`, async () => {
  await using server = await LocalServer.start({ version, systemAccount: true });
  const nc = await connect({ servers: server.url });
  const system = await connect({ servers: server.url, user: "sys", pass: "sys" });
  try {
    assert.equal(await accountOfConnection(nc, system, 2_000), "APP");
    const elsewhere = { info: { server_id: "NOBODY", client_id: 1 } } as typeof nc;
    assert.equal(await accountOfConnection(elsewhere, system, 200), undefined);
  } finally {
    await nc.close();
    await system.close();
  }
});

it("keeps the name of an account whose connection gets no answer", async () => {
  await using server = await LocalServer.start({ version: "2.15", systemAccount: true });
  await using session = await openTestSession(server.url);
  await session.api.connection.close();
  assert.equal((await listAccount(session.api, undefined)).account, "APP");
});
