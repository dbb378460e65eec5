import { it } from "node:test";
import { CopiedOrders } from "../../../test/support/copied-orders.ts";
import { mergedCopies } from "../../../test/support/merged-copies.ts";

// The other cases wait for servers to find an origin again: see related-merges.wide.test.ts.
for (const title of [
  "takes what a purge left only in a mirror, from those that keep the subjects",
  "gives copies that were created again with their origin each message once",
] as const) {
  it(`MG-11, MG-12: a merge ${title}`, async () => {
    await using site = await CopiedOrders.start("2.15");
    await mergedCopies[title](site);
  });
}
