import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { nkeys } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { AuthCallout } from "../../test/support/auth-callout.ts";
import { eventually } from "../../test/support/eventually.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { startRelight } from "../../test/support/relight-process.ts";
import { commandsIn } from "../../test/support/site/site-commands.ts";
import { LocalServer } from "../drill/servers/local-server.ts";

it("a follower and an agent stay out of the account that a callout moves their user to, and come back", async () => {
  const issuer = nkeys.createAccount();
  const accounts = ["SHOP", "GUESTS"].map(
    (name) => `${name} { jetstream: enabled, users: [{ user: ${name}, password: p }] }`,
  );
  const config = `
    accounts { AUTH { users: [{ user: auth, password: p }] }, ${accounts.join(", ")} }
    authorization { timeout: 60, auth_callout { issuer: ${issuer.getPublicKey()}, account: AUTH, auth_users: [auth, SHOP, GUESTS] } }`;
  await using server = await LocalServer.start({ config });
  const addStream = async (user: string, name: string): Promise<void> => {
    await using connection = await connect({ servers: server.url, user, pass: "p" });
    await jsRequest(connection, `STREAM.CREATE.${name}`, { name });
  };
  for (const name of ["SHOP", "GUESTS"]) await addStream(name, "S");
  // Logins last for seconds only, so that the server asks the callout again.
  const briefly = (account: string) => () => ({ account, expires: new Date(Date.now() + 5_000) });
  const login = { user: "auth", pass: "p" };
  await using callout = await AuthCallout.start({ servers: server.url, login, issuer, place: briefly("SHOP") });
  const { directory } = server;
  const repositories = [await commandsIn(server), await commandsIn(server, "agent")];
  const user = ["-s", server.url, "--user", "bob", "--password", "p"];
  const follower = startRelight(directory, ["backup", "--follow", "-r", join(directory, "repository"), ...user]);
  using _ = { [Symbol.dispose]: () => void follower.child.kill("SIGKILL") };
  let said = "";
  follower.child.stderr?.on("data", (text: string) => {
    said += text;
  });
  await using agent = new AgentProcess(directory, join(directory, "relight.yaml"), [
    ...[`server: ${server.url}`, "user: bob", "password: p"],
    ...["repository: agent", "listen: 0", "drill: false", "rpo: 30s"],
  ]);
  const bothShow = async (stream: RegExp): Promise<void> => {
    for (const relight of repositories) {
      await eventually(async () => assert.match((await relight(0, "show", "latest", "--json")).stdout, stream), 1_000);
      assert.doesNotMatch((await relight(0, "show", "latest", "--json")).stdout, /GUESTS/);
    }
  };
  await bothShow(/"SHOP"/);

  callout.place = briefly("GUESTS");
  await agent.says("backup-failed", /account changed from SHOP to GUESTS/);
  await eventually(() => assert.match(said, /account changed from SHOP to GUESTS/));

  callout.place = () => ({ account: "SHOP" });
  await addStream("SHOP", "LATER");
  await bothShow(/"LATER"/);
});
