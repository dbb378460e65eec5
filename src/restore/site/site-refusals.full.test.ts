import assert from "node:assert/strict";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../../../test/support/eventually.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { runRelight } from "../../../test/support/relight-process.ts";
import { addMirror, addStream, awaitMessages, infoOf, publishTo } from "../../../test/support/site/fill-site.ts";
import { compareSites, readOneStream, readSite } from "../../../test/support/site/read-site.ts";
import { seedPath } from "../../../test/support/site/site-keys.ts";
import { SiteStory } from "../../../test/support/site/site-story.ts";
import { TestSite } from "../../../test/support/site/test-site.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";

const inSeconds = (seconds: number): Date => new Date(Date.now() + seconds * 1_000);

describe("the restore of a site", () => {
  it("changes nothing if servers, tags, space or a domain are lacking", async () => {
    const accounts = [{ name: "SHOP", leaf: true }, "TIGHT"];
    await using story = await SiteStory.start({ size: 3, leaf: true, accounts, server: () => ({ tags: ["ssd"] }) });
    const { site } = story;
    await addStream(site, "SHOP/SMALL", 1);
    await addStream(site, "SHOP/FAST", 1, { placement: { tags: ["ssd"] } });
    await addStream(site, "SHOP/WIDE", 1, { num_replicas: 3 });
    await addStream(site, "SHOP/LARGE", 1, { max_bytes: 50_000_000 });
    await addStream(site, "SHOP/leaf/TILL", 1);
    for (const name of ["A", "B"]) await addStream(site, `TIGHT/${name}`, 1);
    await site.updateAccount("TIGHT", { jetStream: { streams: 1 } });
    await story.backUp();
    const lacks = async (): Promise<string[]> => {
      const { plan, carried_out } = await story.restoreJson(1, "--yes");
      assert.deepEqual([carried_out, (await readSite(site)).jwts.size], [false, 0]);
      return plan.streams.flatMap(({ stream, refusals }) => refusals.map(({ code }) => `${stream} ${code}`)).sort();
    };
    await site.wipe({ server: () => ({ maxFileStore: 10_000_000 }) });
    await site.servers.at(-1)?.stop();
    assert.deepEqual(await lacks(), ["B account-streams", "FAST site-tags", "LARGE site-space", "TILL site-domain"]);
    await site.wipe({ size: 1, server: () => ({}) });
    assert.deepEqual(await lacks(), ["B account-streams", "WIDE site-servers"]);
    assert.match((await story.restore(1, "--yes")).stdout, /^The target site cannot host all streams/);
    const { stdout } = await story.restore(3, "--yes", "--what-fits", "--replicas", "1");
    assert.match(
      stdout,
      /6 streams with.*Next steps:\n {2}TIGHT@hub\/B: the account has reached its stream limit \(1 of 1\)/s,
    );
  });

  it("keeps a newer JWT, replaces an older one, and goes on after accounts that fail", async () => {
    const names = ["NEWER", "OLDER", "EXPIRED", "KEYLESS"];
    await using story = await SiteStory.start({ size: 3, accounts: names });
    const { site } = story;
    for (const name of names) await addStream(site, `${name}/ORDERS`, 2);
    await story.backUp();
    await site.updateAccount("EXPIRED", { expires: inSeconds(-1), issued: inSeconds(1) });
    // A server that has loaded the account may go on serving it.
    await runRelight(site.directory, ["backup", ...story.repository, ...site.flags]);
    const stored = site.account("OLDER").jwt;
    await site.wipe();
    await site.updateAccount("NEWER", { issued: inSeconds(1), exports: true });
    await site.updateAccount("OLDER", { issued: inSeconds(-3_600) });
    await rm(seedPath(site.signingKeys, site.account("KEYLESS").signingKey.getPublicKey()));
    await story.restore(3, "--dry-run");
    const { streams, pushed, remains } = await story.restoreJson(3, "--yes");
    assert.deepEqual(pushed.toSorted(), ["KEYLESS", "OLDER"]);
    const restored = streams.filter(({ status }) => status === "restored").map(({ name }) => name);
    assert.deepEqual(restored.sort(), ["NEWER/ORDERS", "OLDER/ORDERS"]);
    const told = remains
      .map(({ about, text }) => `${about}: ${text}`)
      .sort()
      .join("\n");
    assert.match(told, /^EXPIRED: the account JWT expired at .*\nKEYLESS\/ORDERS: no signing key/);
    await site.updateAccount("EXPIRED", { expires: undefined, issued: inSeconds(1) });
    // Each server enables JetStream for a pushed account in its own time.
    const { jwts } = await eventually(() => readSite(site));
    for (const server of ["n1", "n2", "n3"]) {
      assert.deepEqual([jwts.get(`${server}/NEWER`), jwts.get(`${server}/OLDER`)], [site.account("NEWER").jwt, stored]);
    }
    await story.restore(3, "--yes");
    await awaitMessages(site, "EXPIRED/ORDERS", 2);
  });

  it("refuses the JWTs of another operator, and restores into the accounts that --map-account names", async () => {
    const accounts = [
      { name: "SHOP", exports: true },
      { name: "AUDIT", importsFrom: ["SHOP"] },
    ];
    await using story = await SiteStory.start({ accounts: [...accounts, "OLD"] });
    await addStream(story.site, "SHOP/ORDERS", 4);
    await addStream(story.site, "OLD/NOTES", 1);
    await addMirror(story.site, "AUDIT/COPY", "SHOP/ORDERS");
    await awaitMessages(story.site, "AUDIT/COPY", 4);
    await story.backUp();
    await using other = await TestSite.start({ accounts: [...accounts, "NEW"] });
    const restore = (code: number, ...args: string[]) =>
      story.run(code, "restore", "latest", "--yes", ...story.repository, ...other.flags, ...args);
    assert.match((await restore(1)).stdout, /signed by a key that does not belong to the servers' operator/);
    assert.equal((await readSite(other)).jwts.size, 3);
    assert.match((await restore(2, "--map-account", "OLD=NWE")).stderr, /account NWE not found in the site/);
    assert.match(
      (await restore(2, "--map-account", "*=*", "--map-account", "OLD=SHOP")).stderr,
      /would all be restored into account SHOP/,
    );
    const oneAccount = other.flags.filter((flag) => flag !== "--all-accounts");
    await story.run(0, "restore", "latest", "OLD/*", "--map-account", "OLD=NEW", ...story.repository, ...oneAccount);
    await awaitMessages(other, "NEW/NOTES", 1);
    const mapping = ["--map-account", "*=*", "--map-account", `OLD=${other.account("NEW").key}`];
    assert.match((await restore(0, ...mapping)).stdout, /applications need credentials/);
    await publishTo(other, "SHOP/ORDERS", 1);
    await awaitMessages(other, "AUDIT/COPY", 5);
    await awaitMessages(other, "NEW/NOTES", 1);
    assert.match((await restore(0, ...mapping)).stdout, /Already restored: 3 streams/);
    // Servers of another operator are a new site, which has the new accounts after the next disaster.
    await story.run(0, "backup", ...story.repository, ...other.flags);
    await restore(0);
    await other.wipeHub();
    await restore(0);
    await awaitMessages(other, "AUDIT/COPY", 5);
  });

  it("uses the accounts of a memory resolver, and names one that it lacks", async () => {
    await using story = await SiteStory.start({ accounts: ["SHOP"] });
    const { site } = story;
    await site.addAccount("LATE");
    for (const name of ["SHOP", "LATE"]) await addStream(site, `${name}/ORDERS`, 2);
    await story.backUp();
    await site.addAccount("LATE");
    await site.wipe({ resolver: "memory" });
    assert.match((await story.restore(3, "--yes")).stdout, /LATE\/ORDERS: .*without a full resolver/);
    await awaitMessages(site, "SHOP/ORDERS", 2);
  });

  it("restores accounts of a configuration file through their users", async () => {
    await using story = await SiteStory.start({});
    const start = (...names: string[]) =>
      LocalServer.start({
        systemAccount: true,
        accounts: names.map((name) => ({ name, users: [{ user: name, password: "secret" }] })),
      });
    const script = join(story.site.directory, "credentials.sh");
    await writeFile(script, `#!/bin/sh\necho '{"user": "'"$1"'", "password": "secret"}'\n`, { mode: 0o755 });
    const flags = ({ url }: LocalServer): string[] => [
      ...[...story.repository, "--server", url, "--all-accounts", "--credentials-command", script],
      ...["--system-user", "sys", "--system-password", "sys"],
    ];
    await using old = await start("SHOP", "AUDIT");
    for (const user of ["SHOP", "AUDIT"]) {
      const nc = await connect({ servers: old.url, user, pass: "secret" });
      await jsRequest(nc, "STREAM.CREATE.ORDERS", { name: "ORDERS", subjects: ["orders"] });
      await publishAll(nc, [{ subject: "orders", payload: user }]).finally(() => nc.close());
    }
    await story.run(0, "backup", ...flags(old));
    await using fresh = await start("SHOP");
    const { stdout } = await story.run(3, "restore", "latest", "--yes", ...flags(fresh));
    assert.match(stdout, /AUDIT.*: the account does not exist on the servers/);
    const nc = await connect({ servers: fresh.url, user: "SHOP", pass: "secret" });
    assert.equal((await readOneStream(nc, "ORDERS").finally(() => nc.close())).messages.length, 1);
  });

  it("restores a moment with the newest JWTs, and ignores a backup of the empty site", async () => {
    await using story = await SiteStory.start({ accounts: ["SHOP"] });
    const { site } = story;
    await addStream(site, "SHOP/ORDERS", 3);
    await story.backUp();
    await publishTo(site, "SHOP/ORDERS", 2);
    await sleep(1_100);
    const at = new Date().toISOString();
    await sleep(1_100);
    await publishTo(site, "SHOP/ORDERS", 4);
    await site.updateAccount("SHOP", { exports: true });
    await site.addAccount("LATE");
    await addStream(site, "LATE/NOTES", 1);
    await story.backUp();
    const before = await readSite(site);
    await site.wipe();
    await story.restore(0, "--yes", "--at", at);
    assert.equal((await infoOf(site, "SHOP/ORDERS")).state.messages, 5);
    assert.deepEqual([...(await readSite(site)).jwts], [["n1/SHOP", site.account("SHOP").jwt]]);
    await site.wipe();
    await story.run(16, "backup", ...story.repository, ...site.flags);
    await story.restore(0, "--yes");
    assert.deepEqual(compareSites(before, await readSite(site)), []);
  });
});
