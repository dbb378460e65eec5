import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { jsRequest } from "../../test/support/js-request.ts";
import { addStream, infoOf } from "../../test/support/site/fill-site.ts";
import { commandsIn } from "../../test/support/site/site-commands.ts";
import { TestSite } from "../../test/support/site/test-site.ts";

it("backs up all accounts, names the one that it cannot open, and undoes a loss by name", async () => {
  await using site = await TestSite.start({
    accounts: ["SHOP", { name: "AUDIT", key: "scoped" }, { name: "SHUT", key: "none" }],
  });
  for (const path of ["SHOP/ORDERS", "AUDIT/ORDERS", "SHUT/X"] as const) await addStream(site, path, 3);
  const relight = await commandsIn(site);
  const { stdout } = await relight(3, "backup", site.flags);
  assert.match(stdout, /^ok +SHOP\/ORDERS: 3 messages$/m);
  assert.match(stdout, /^FAILED +SHUT: failed to back up 1 stream \(X\)\. Cause: no signing key /m);
  assert.doesNotMatch(stdout, /A[A-Z2-7]{55}/);
  assert.equal((await relight(0, "show", "latest", "--account-jwt", "SHUT")).stdout, `${site.account("SHUT").jwt}\n`);

  await jsRequest(await site.connect("SHOP"), "STREAM.PURGE.ORDERS");
  assert.match((await relight(16, "backup", "--exclude", "SHUT/*", site.flags)).stdout, /relight undo SHOP\/ORDERS /);
  assert.equal((await readdir(join(site.directory, "repository", "sites"))).length, 1);
  await relight(0, "undo", "SHOP/ORDERS", "--yes", site.flags);
  assert.equal((await infoOf(site, "SHOP/ORDERS")).state.messages, 3);
});
