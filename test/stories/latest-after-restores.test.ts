import assert from "node:assert/strict";
import { it } from "node:test";
import { numbered, read, SharedRepository, write } from "../support/sites.ts";

it("RP-120: a replacement after a lost disk survives a restart, and a second lost disk", async () => {
  await using shared = await SharedRepository.start();
  const prod = await shared.place("prod");
  const orders = numbered("old", 20);
  await write(prod.url, orders);
  await shared.backUp(prod);
  const [whole] = (await shared.json<"snapshots">(undefined, "snapshots")).snapshots;
  await prod.restart({ emptyDisk: true });
  await write(prod.url, numbered("new", 5));
  await shared.ends(16, prod, "backup");
  await shared.ends(0, prod, `restore ${whole?.id} --if-exists replace --yes`);
  await shared.ends(0, prod, "verify --against-live");

  await prod.restart();
  assert.doesNotMatch(await shared.ends(0, prod, "backup --dry-run"), /site move/);

  await prod.restart({ emptyDisk: true });
  await shared.ends(0, prod, "restore latest");
  assert.deepEqual(await read(prod.url), orders);
});
