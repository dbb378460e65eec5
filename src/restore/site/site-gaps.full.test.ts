import assert from "node:assert/strict";
import { it } from "node:test";
import { connect } from "@nats-io/transport-node";
import { jsRequest } from "../../../test/support/js-request.ts";
import { addMirror, addStream, awaitMessages } from "../../../test/support/site/fill-site.ts";
import { readSite } from "../../../test/support/site/read-site.ts";
import { commandsIn } from "../../../test/support/site/site-commands.ts";
import { SiteStory } from "../../../test/support/site/site-story.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";

it("restores past a backup of empty servers that have the accounts, and misses a stream without a backup", async () => {
  await using story = await SiteStory.start({
    resolver: "memory",
    accounts: ["T1", "T2", { name: "VAULT", key: "none" }],
  });
  const { site } = story;
  for (const path of ["T1/ORDERS", "T2/ORDERS", "VAULT/SECRETS"] as const) await addStream(site, path, 3);
  await story.run(3, "backup", ...story.repository, ...site.flags);
  await site.wipe();
  await story.run(16, "backup", ...story.repository, ...site.flags);

  const part = await story.restoreJson(0, "T*/ORDERS", "--first", "T*/O*", "--dry-run");
  assert.deepEqual(part.plan.streams.map(({ name }) => name).sort(), ["T1/ORDERS", "T2/ORDERS"]);
  assert.match((await story.restore(3, "--dry-run")).stdout, /Not included in this restore:\n +VAULT\/SECRETS: /);
  const { remains } = await story.restoreJson(3, "--yes");
  assert.deepEqual(remains.find(({ code }) => code === "no-backup")?.about, ["VAULT/SECRETS"]);
  for (const path of ["T1/ORDERS", "T2/ORDERS"] as const) await awaitMessages(site, path, 3);
});

it("does not bring back an account that was deleted, although the old servers still had it loaded", async () => {
  await using story = await SiteStory.start({ accounts: ["SHOP", "LEFT"] });
  const { site } = story;
  for (const path of ["SHOP/ORDERS", "LEFT/ORDERS"] as const) await addStream(site, path, 3);
  await story.backUp();
  await site.deleteAccount("LEFT");
  await story.run(16, "backup", ...story.repository, ...site.flags);
  await site.wipe();
  assert.deepEqual((await story.restoreJson(0, "--yes", "--if-exists", "merge")).pushed, ["SHOP"]);
});

it("keeps a copy back while another stream has its origin's name, so that a merge gives it all messages", async () => {
  await using story = await SiteStory.start({
    accounts: [
      { name: "SHOP", exports: true },
      { name: "AUDIT", importsFrom: ["SHOP"] },
    ],
  });
  const { site } = story;
  await addStream(site, "SHOP/ORDERS", 5);
  await addMirror(site, "AUDIT/COPY", "SHOP/ORDERS");
  await awaitMessages(site, "AUDIT/COPY", 5);
  await story.backUp();
  await site.wipeHub();
  await site.push("SHOP");
  await addStream(site, "SHOP/ORDERS", 8);
  assert.match(
    (await story.restore(0, "--dry-run", "--if-exists", "skip")).stdout,
    /may miss .*\n +Applies to: AUDIT\/COPY/,
  );
  assert.match(
    (await story.restore(1, "--yes")).stdout,
    /AUDIT\/COPY: the stream would miss messages, because its origin/,
  );
  await story.restore(0, "--yes", "--if-exists", "merge");
  await awaitMessages(site, "AUDIT/COPY", 13);
});

for (const version of ["2.10", "2.15"]) {
  it(`restores a hub whose leaf has a cache of the accounts, and keeps a newer JWT from there, on ${version}`, async () => {
    const accounts = [{ name: "SHOP", leaf: true }, "IDLE"];
    await using story = await SiteStory.start({ version, leaf: true, resolver: "cache", accounts });
    const { site } = story;
    for (const path of ["SHOP/ORDERS", "SHOP/leaf/TILL"] as const) await addStream(site, path, 3);
    await story.backUp();
    await site.updateAccount("SHOP", { issued: new Date(Date.now() + 2_000) });
    await site.wipeHub();
    await story.restore(0, "--yes");
    assert.equal((await readSite(site)).jwts.get("n1/SHOP"), site.account("SHOP").jwt);
    await site.wipe();
    assert.deepEqual((await story.restoreJson(0, "--yes")).remains, []);
    for (const path of ["SHOP/ORDERS", "SHOP/leaf/TILL"] as const) await awaitMessages(site, path, 3);
    assert.deepEqual((await story.restoreJson(0, "--yes")).pushed, []);
  });
}

it("names an account whose name reads as one with a domain", async () => {
  const users = ["A", "a@b"].map(
    (name) => `"${name}": { jetstream: enabled, users: [{ user: "${name}", password: p }] }`,
  );
  const config = `accounts { ${users.join("\n")}\nSYS: { users: [{ user: sys, password: p }] } }\nsystem_account: SYS`;
  await using server = await LocalServer.start({ config });
  for (const user of ["A", "a@b"]) {
    const connection = await connect({ servers: server.url, user, pass: "p" });
    await jsRequest(connection, "STREAM.CREATE.S", { name: "S" }).finally(() => connection.close());
  }
  const relight = await commandsIn(server);
  const flags = [
    "--all-accounts",
    "-s",
    server.url,
    "--system-user",
    "sys",
    "--system-password",
    "p",
    "--user",
    "A",
    "--password",
    "p",
  ];
  assert.match((await relight(3, "backup", flags)).stdout, /^FAILED +a@b: failed to back up 1 stream/m);
  await relight(0, "backup", flags, "--exclude", "a@b/*");
});
