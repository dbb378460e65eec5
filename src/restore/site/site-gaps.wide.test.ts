import assert from "node:assert/strict";
import { it } from "node:test";
import { addStream, awaitMessages } from "../../../test/support/site/fill-site.ts";
import { SiteStory } from "../../../test/support/site/site-story.ts";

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
