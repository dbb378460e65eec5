import assert from "node:assert/strict";
import { test } from "node:test";
import { addMirror, addSourced, addStream, awaitMessages, publishTo } from "./fill-site.ts";
import { compareSites, readSite } from "./read-site.ts";
import { TestSite } from "./test-site.ts";

for (const [version, size] of [
  ["2.10", 1],
  ["2.15", 3],
] as const) {
  test(`a site of ${size} on ${version} copies across accounts and domains, and its reader sees every loss`, async () => {
    await using site = await TestSite.start({
      version,
      size,
      leaf: true,
      accounts: [
        { name: "SHOP", exports: true, leaf: true },
        { name: "AUDIT", key: "scoped", importsFrom: ["SHOP"] },
      ],
    });
    await site.addAccount("LATE");
    await addStream(site, "SHOP/ORDERS", 5, { num_replicas: size });
    await addStream(site, "SHOP/leaf/TILL", 3);
    await addSourced(site, "SHOP/ALL", ["SHOP/ORDERS", "SHOP/leaf/TILL"]);
    await addMirror(site, "AUDIT/COPY", "SHOP/ALL");
    await addStream(site, "LATE/NOTES", 1);
    await awaitMessages(site, "AUDIT/COPY", 8);
    const before = await readSite(site);
    assert.deepEqual(compareSites(before, await readSite(site)), []);
    await publishTo(site, "LATE/NOTES", 1);
    assert.match(compareSites(before, await readSite(site)).join("\n"), /LATE\/hub\/NOTES: message 2 /);

    await site.wipe();
    const lost = compareSites(before, await readSite(site));
    assert.equal(lost.length, 3 * (size + 1) + 5, lost.join("\n"));
    await assert.rejects(site.connect("SHOP"), /Authorization Violation/);
  });
}
