import assert from "node:assert/strict";
import { it } from "node:test";
import { LocalServer } from "../drill/servers/local-server.ts";
import { connectSite, openNamedAccount } from "./accounts/connect-accounts.ts";
import { resolveConnectionSettings } from "./connection/resolve-connection-settings.ts";

it("finds the account of a user on 2.9, which does not name users", async () => {
  const config = `
    accounts {
      SYS { users: [{ user: sys, password: p }] }
      A { jetstream: enabled, users: [{ user: A, password: p }] }
      B { jetstream: enabled, users: [{ user: B, password: p, permissions: { publish: "$JS.>" } }] }
    }
    system_account: SYS`;
  await using server = await LocalServer.start({ version: "2.9", config });
  const as = (user: string) =>
    resolveConnectionSettings({ server: server.url, user, password: "p", context: false }, {});
  const users = [{ label: "A", settings: () => as("A") }];
  await using _own = await openNamedAccount({}, { users }, { identity: "A", purpose: "restore" });
  await assert.rejects(
    openNamedAccount({}, { users }, { identity: "B", purpose: "restore" }),
    /connected to account A/,
  );

  const site = { base: as("sys"), credentialsCommand: `echo '{"user":"B","password":"p"}' #` };
  await using access = await connectSite({}, { system: as("sys"), users: [], site });
  await using session = await access.open("B", { purpose: "backup" });
  await (await session.dedicate()).close();
  await assert.rejects(access.open("A", { purpose: "backup" }), /belong to a different account \(B\)/);
});
