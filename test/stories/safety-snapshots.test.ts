import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { runUntil } from "../support/accidents/run-until.ts";
import { jsRequest } from "../support/js-request.ts";
import { addStream, infoOf } from "../support/site/fill-site.ts";
import { SiteStory } from "../support/site/site-story.ts";

it("RP-97: after a killed and repeated restore of a site, the next one still gives every message", async () => {
  await using story = await SiteStory.start({ version: "2.15", size: 1, accounts: [{ name: "SHOP" }] });
  const { site } = story;
  await addStream(site, "SHOP/ORDERS", 30);
  await story.backUp();
  // The application has created its stream again, so the restore saves an empty one.
  await jsRequest(await site.connect("SHOP"), "STREAM.DELETE.ORDERS");
  await addStream(site, "SHOP/ORDERS");
  const merge = ["--yes", "--if-exists", "merge"];
  const { signal, stderr } = await runUntil(
    { after: "delete", requests: 0, isSent: true },
    {
      home: await mkdtemp(join(site.directory, "home-")),
      words: ["restore", "latest", ...merge, ...story.repository, ...site.flags],
      port: site.servers[0]?.port ?? assert.fail(),
    },
  );
  assert.equal(signal, "SIGKILL", stderr);
  await story.restore(0, ...merge);
  assert.equal((await infoOf(site, "SHOP/ORDERS")).state.messages, 30);

  await site.wipe();
  await story.restore(0, "--yes");
  assert.equal((await infoOf(site, "SHOP/ORDERS")).state.messages, 30);
});
