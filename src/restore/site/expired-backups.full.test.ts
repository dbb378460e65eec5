import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { pasteIntoShell, summaryOf } from "../../../test/support/relight-process.ts";
import { addStream, awaitMessages } from "../../../test/support/site/fill-site.ts";
import { SiteStory } from "../../../test/support/site/site-story.ts";
import { Repository } from "../../repository/repository.ts";
import { forgetBackups } from "../../repository/retention/forget.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";

describe("the restore of a site with expired backups", () => {
  it("RT-40: restores the rest of a snapshot, and all of latest", async () => {
    await using story = await SiteStory.start({ accounts: ["SHOP", "AUDIT"] });
    const { site } = story;
    for (const path of ["SHOP/ORDERS", "AUDIT/LOG"] as const) await addStream(site, path, 3);
    const id = String(summaryOf(await story.backUp("--json")).snapshot);
    await story.backUp();
    await site.wipeHub();
    await story.run(16, "backup", ...story.repository, ...site.flags);
    const store = new DiskStore(story.repository[1] ?? "");
    await forgetBackups(await Repository.open(store, { password: "correct horse battery staple" }), {
      last: 1,
      streams: ["LOG"],
    });

    const flags = ["--all-accounts", "--yes", ...story.repository, ...site.flags];
    const { stdout, stderr } = await story.run(3, "restore", id, ...flags);
    assert.match(stderr, /has expired:\n {2}AUDIT\/LOG\n/);
    assert.doesNotMatch(stdout, /LOG|No further action/);
    await awaitMessages(site, "SHOP/ORDERS", 3);

    await site.wipeHub();
    const named = await story.run(1, "restore", id, "AUDIT/LOG", ...flags);
    const pasted = await pasteIntoShell(site.directory, `${/relight restore .*/.exec(named.stderr)?.[0]} --yes`, {});
    assert.equal(pasted.code, 0, pasted.stderr);
    await awaitMessages(site, "AUDIT/LOG", 3);

    await site.wipeHub();
    await story.restore(0, "--yes");
    await awaitMessages(site, "AUDIT/LOG", 3);
  });
});
