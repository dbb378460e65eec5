import assert from "node:assert/strict";
import { it } from "node:test";
import { addStream } from "../../test/support/site/fill-site.ts";
import { SiteStory } from "../../test/support/site/site-story.ts";

it("find and export give the account's name beside its key", async () => {
  await using story = await SiteStory.start({ accounts: ["SHOP"] });
  await addStream(story.site, "SHOP/ORDERS", 1);
  await story.backUp();
  for (const words of ["find --json", "find --snapshot latest --json", "export latest"]) {
    const { stdout } = await story.run(0, ...words.split(" "), ...story.repository);
    const expected = { stream: `${story.site.account("SHOP").key}/ORDERS`, account_name: "SHOP", seq: 1 };
    assert.partialDeepStrictEqual(JSON.parse(stdout), expected, words);
  }
});
