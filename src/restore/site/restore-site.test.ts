import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { jsRequest } from "../../../test/support/js-request.ts";
import { addMirror, addSourced, addStream, awaitMessages, publishTo } from "../../../test/support/site/fill-site.ts";
import { compareSites, readSite } from "../../../test/support/site/read-site.ts";
import { SiteStory } from "../../../test/support/site/site-story.ts";
import { connectSite } from "../../jetstream/accounts/connect-accounts.ts";
import { resolveConnectionSettings } from "../../jetstream/connection/resolve-connection-settings.ts";
import { Repository } from "../../repository/repository.ts";
import { openStore } from "../../repository/store/store-kinds.ts";
import { restoreAllAccounts } from "./restore-all-accounts.ts";

/** The command can only be declined on a terminal, so this calls the restore directly. */
async function restoreAndDecline({ site }: SiteStory): Promise<void> {
  const system = resolveConnectionSettings({ server: site.url, creds: site.systemCreds, context: false }, {});
  await using access = await connectSite(
    {},
    { system, users: [], site: { base: system, signingKeys: site.signingKeys } },
  );
  const password = await readFile(join(site.directory, "password"), "utf8");
  const repository = await Repository.open(await openStore(join(site.directory, "repository")), { password });
  await restoreAllAccounts({}, access, repository, {
    snapshot: "latest",
    streams: [],
    words: { keyWith: () => "0123456789abcdef", times: {} },
    options: { tool: "test", choices: { ifExists: "fail" }, agree: async () => false },
  });
}

it("brings a wiped site back with one command, and changes nothing when that is repeated", async () => {
  await using story = await SiteStory.start({
    accounts: [{ name: "SHOP", exports: true }, { name: "AUDIT", key: "scoped", importsFrom: ["SHOP"] }, "IDLE"],
  });
  const { site } = story;
  await addStream(site, "SHOP/ORDERS", 5);
  await jsRequest(await site.connect("SHOP"), "CONSUMER.DURABLE.CREATE.ORDERS.packer", {
    stream_name: "ORDERS",
    config: { durable_name: "packer", ack_policy: "explicit" },
  });
  await addMirror(site, "AUDIT/COPY", "SHOP/ORDERS");
  await addSourced(site, "AUDIT/ALL", ["SHOP/ORDERS"]);
  for (const copy of ["AUDIT/COPY", "AUDIT/ALL"] as const) await awaitMessages(site, copy, 5);
  await story.backUp();
  const before = await readSite(site);
  await site.wipe();

  const asked = await story.restore(2);
  assert.match(
    asked.stdout,
    /^The target site can host all streams\.\n.*Accounts: 3 to push, 1 already present\nStreams: {2}3 to create/s,
  );
  await assert.rejects(restoreAndDecline(story), { code: "CANCELLED" });
  assert.equal((await readSite(site)).jwts.size, 0);
  const { stdout } = await story.restore(0, "--yes");
  assert.match(
    stdout,
    /Restored 3 accounts and 3 streams with 15 messages.*no difference.*No further action is required/s,
  );
  assert.match(
    stdout,
    /\nRestored:\n.*SHOP\/ORDERS: 5 messages.*\nNot restored \(still in a backup\): none\nUnrecoverable:\n/s,
  );
  assert.deepEqual(compareSites(before, await readSite(site)), []);

  await publishTo(site, "SHOP/ORDERS", 2);
  for (const copy of ["AUDIT/COPY", "AUDIT/ALL"] as const) await awaitMessages(site, copy, 7);
  const again = await story.restoreJson(0);
  assert.deepEqual([again.pushed, again.streams.map(({ status }) => status)], [[], ["back", "back", "back"]]);

  await jsRequest(await site.connect("SHOP"), "STREAM.PURGE.ORDERS");
  const purged = await story.restore(3, "--yes", "--verbose");
  assert.match(purged.stdout, /ORDERS: the stream is missing backed-up messages before sequence 8/);
  assert.match(
    purged.stdout,
    /Not restored \(still in a backup\):\n {2}SHOP\/ORDERS: .*\n +relight restore \S+ SHOP\/ORDERS --if-exists merge/,
  );
  assert.match(purged.stderr, /\$SYS\.REQ\.SERVER\.PING: 1 answer$/m);
});
