import { describe, it } from "node:test";
import { CopiedOrders } from "../../../test/support/copied-orders.ts";
import { mergedCopies } from "../../../test/support/merged-copies.ts";
import { testedCases, testedVersions } from "../../../test/support/tested-versions.ts";

for (const version of testedVersions(["2.15"], "2.10", "2.14")) {
  for (const replicas of testedCases<1 | 3>([1], 3)) {
    // Copies look for their origin again only after 10 to 30 s, so the cases wait side by side.
    describe(`MG-11, MG-12, MG-13, MG-14: a merge with copies on ${version}, R${replicas}`, {
      concurrency: replicas === 1 ? 6 : 2,
    }, () => {
      for (const [title, run] of Object.entries(mergedCopies)) {
        it(title, async () => {
          await using site = await CopiedOrders.start(version, replicas);
          await run(site);
        });
      }
    });
  }
}
