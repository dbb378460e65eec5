import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { LocalServer } from "../../drill/servers/local-server.ts";
import { resolveConnectionSettings } from "../connection/resolve-connection-settings.ts";
import { accountName } from "./account-name.ts";
import { openNamedAccount } from "./connect-accounts.ts";
import { type GivenUser, withOwnLabels } from "./logins.ts";
import { OpenAccounts } from "./open-accounts.ts";

describe("the accounts of given users", () => {
  let server: LocalServer;
  const user = (name: string, password = () => "secret"): GivenUser => ({
    label: name,
    settings: () =>
      resolveConnectionSettings({ server: server.url, user: name, password: password(), context: false }, {}),
  });

  before(async () => {
    const account = (name: string): string => `${name}: {jetstream: on, users: [{user: ${name}, password: secret}]}`;
    server = await LocalServer.start({ version: "2.15", config: `accounts: {${account("A")}, ${account("B")}}` });
  });
  after(async () => await server?.[Symbol.asyncDispose]());

  it("are opened again only where a session is missing, and are closed in the end", async () => {
    let password = "wrong";
    const accounts = await OpenAccounts.open(
      {},
      { users: [user("B", () => password), user("A")] },
      { purpose: "backup" },
    );
    await using opened = new AsyncDisposableStack();
    opened.use(accounts);
    const [first] = accounts.sessions;
    assert.deepEqual(
      [first?.account, accounts.unreachable.map(({ account, error }) => `${account} ${error.code}`)],
      ["A", ["B AUTH_FAILED"]],
    );
    password = "secret";
    await accounts.refresh({});
    assert.equal(accounts.sessions[1]?.session, first?.session);
    await first?.session.api.connection.close();
    await accounts.refresh({});
    const apis = accounts.sessions.map(({ session }) => session.api);
    assert.deepEqual([await Promise.all(apis.map(accountName)), accounts.unreachable], [["B", "A"], []]);
    await opened.disposeAsync();
    assert.ok(apis.every(({ connection }) => connection.isClosed()));
  });

  it("are told apart if a user is named twice", async () => {
    const users = withOwnLabels([user("A"), user("A")]);
    await using accounts = await OpenAccounts.open({}, { users }, { purpose: "backup" });
    assert.deepEqual(
      accounts.sessions.map(({ account }) => account),
      ["A", "A (2)"],
    );
  });

  it("are never taken for another account or domain", async () => {
    const open = (identity: string) => openNamedAccount({}, { users: [user("A")] }, { identity, purpose: "restore" });
    await using _own = await open("A");
    await assert.rejects(open("B"), { code: "USAGE", message: "connected to account A, but expected B" });
    await assert.rejects(open("A@hub"), { code: "USAGE" });
  });
});
