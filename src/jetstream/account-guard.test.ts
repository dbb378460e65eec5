import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { nkeys } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { AuthCallout, type Placement } from "../../test/support/auth-callout.ts";
import { eventually } from "../../test/support/eventually.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { connectSite, openNamedAccount } from "./accounts/connect-accounts.ts";
import { GivenUsers } from "./accounts/given-users.ts";
import { logIn } from "./accounts/log-in.ts";
import { resolveConnectionSettings } from "./connection/resolve-connection-settings.ts";

const silenced = { pub: { deny: ["$SYS.>"] } };
const inShop = { account: "SHOP" };
const amongGuests = { account: "GUESTS" };

for (const version of testedVersions(["2.10"], "2.11", "2.15")) {
  describe(`a user that the callout of a configuration file places, on ${version}`, () => {
    const issuer = nkeys.createAccount();
    let server: LocalServer;
    let callout: AuthCallout;
    const place = (placement: Placement): void => {
      callout.place = () => placement;
    };
    const as = (user: string) =>
      resolveConnectionSettings({ server: server.url, user, password: "p", timeout: "60s", context: false }, {});
    const openShop = async (system: string) => {
      const site = { base: as(system), credentialsCommand: `echo '{"user":"bob","password":"p"}' #` };
      await using access = await connectSite({}, { system: as(system), users: [], site });
      return await access.open("SHOP", { purpose: "restore" });
    };

    before(async () => {
      const config = `
        accounts {
          AUTH { users: [{ user: auth, password: p }] }
          SYS { users: [{ user: sys, password: p }, { user: blind, password: p, permissions: { publish: { deny: "$SYS.REQ.SERVER.*.CONNZ" } } }] }
          SHOP { jetstream: enabled }
          GUESTS { jetstream: enabled, users: [{ user: guest, password: p }] }
        }
        system_account: SYS
        authorization { timeout: 60, auth_callout { issuer: ${issuer.getPublicKey()}, account: AUTH, auth_users: [auth, sys, blind, guest] } }`;
      server = await LocalServer.start({ version, config });
      const login = { user: "auth", pass: "p" };
      callout = await AuthCallout.start({ servers: server.url, login, issuer, place: () => inShop });
    });
    after(async () => {
      await callout[Symbol.asyncDispose]();
      await server.stop();
    });

    it("goes on after a reconnect into the same account", async () => {
      place(inShop);
      await using session = await logIn({}, { settings: as("bob") });
      const asked = callout.requests.length;
      await session.api.connection.reconnect();
      await eventually(() => assert.ok(callout.requests.length > asked), 1);
      assert.deepEqual(await session.api.streamNames(), []);
    });

    for (const [first, next] of [
      [inShop, amongGuests],
      [inShop, { ...amongGuests, permissions: silenced }],
      [{ ...inShop, permissions: silenced }, amongGuests],
    ] as const) {
      let how = "";
      if ("permissions" in first) how = "that could not ask at first";
      else if ("permissions" in next) how = "that may not ask";
      it(`sends nothing after a reconnect into another account ${how}`, async () => {
        await using guest = await connect({ servers: server.url, user: "guest", pass: "p" });
        const heard: string[] = [];
        guest.subscribe("secret.>", { callback: (_, { subject }) => void heard.push(subject) });
        await guest.flush();
        place(first);
        await using session = await logIn({}, { settings: as("bob") });
        const { connection } = session.api;
        // The service answers during the handshake, and the client sends at its end what has come since its start.
        callout.place = () => {
          connection.publish("secret.published");
          connection.request("secret.asked", "", { timeout: 60_000 }).catch(() => {});
          return next;
        };
        await connection.reconnect();
        await connection.closed();
        await assert.rejects(session.api.streamNames(), {
          message: /reconnected user was assigned to /,
          hint: /callout/,
        });
        await guest.flush();
        assert.deepEqual(heard, []);
      });
    }

    it("opens no connection for a transfer in another account", async () => {
      place(inShop);
      await using session = await logIn({}, { settings: as("bob") });
      await (await session.dedicate()).close();
      place(amongGuests);
      await assert.rejects(session.dedicate(), {
        code: "NO_CREDENTIALS",
        message: /GUESTS instead of account SHOP/,
      });
    });

    it("does not go on in another account with a later session of a given user", async () => {
      const users = new GivenUsers({ users: [{ label: "bob", settings: () => as("bob") }] });
      place(inShop);
      await using _first = await users.open("bob", {});
      place(amongGuests);
      await assert.rejects(users.open("bob", {}), { message: /changed from SHOP to GUESTS/, hint: /callout/ });
      place(inShop);
      await using _later = await users.open("bob", {});
    });

    it("lets the system account bear witness for a user that may not ask, also after its own end", async () => {
      place({ ...amongGuests, permissions: silenced });
      await assert.rejects(openShop("sys"), { message: /different account \(GUESTS\)/, hint: /callout/ });
      place({ ...inShop, permissions: silenced });
      await using session = await openShop("sys");
      await (await session.dedicate()).close();
      place({ ...amongGuests, permissions: silenced });
      await assert.rejects(session.dedicate(), { message: /assigned to account GUESTS/ });
    });

    it("takes no user for that of an account if nobody may ask", async () => {
      place({ ...amongGuests, permissions: silenced });
      // Newer servers name the account in their greeting.
      const unproven = { message: version < "2.12" ? /cannot verify/ : /account \(?GUESTS/, hint: /callout/ };
      await assert.rejects(openShop("blind"), unproven);
      const logins = { users: [{ label: "bob", settings: () => as("bob") }] };
      await assert.rejects(openNamedAccount({}, logins, { identity: "SHOP", purpose: "restore" }), unproven);
      await using unnamed = await openNamedAccount({}, logins, { identity: "", purpose: "restore" });
      await (await unnamed.dedicate()).close();
    });
  });
}
