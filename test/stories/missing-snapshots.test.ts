import assert from "node:assert/strict";
import { cp, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { openRepository } from "../../src/library/index.ts";
import { numbered, read, SharedRepository, write } from "../support/sites.ts";

it("RP-131: after a repository is rolled back, an undo and a restore continue, but exit with code 3", async () => {
  await using shared = await SharedRepository.start();
  const place = await shared.place();
  const earlier = join(shared.directory, "earlier");
  await write(place.url, numbered("order", 1));
  await shared.backUp(place);
  await cp(shared.address, earlier, { recursive: true });
  await write(place.url, numbered("order", 10, 2));
  await shared.backUp(place);
  const [first, newest = ""] = (await readdir(join(shared.address, "snapshots"))).sort();
  await rm(shared.address, { recursive: true });
  await rename(earlier, shared.address);
  assert.match(await shared.ends(1, undefined, "status"), /1 snapshot is missing from the repository/);

  await place.api("STREAM.DELETE.ORDERS");
  await shared.ends(0, place, `restore ${first} --dry-run`);
  assert.match(await shared.ends(3, place, "undo ORDERS --dry-run"), new RegExp(`snapshot ${newest} is missing`));
  const restored = await shared.json<"restore">(place, "restore latest");
  assert.ok("streams" in restored);
  assert.deepEqual([restored.exit_code, restored.missing_snapshots], [3, [newest]]);
  assert.deepEqual(await read(place.url), ["order 1"]);

  await shared.backUp(place);
  // This process has its own state, like another host.
  const damages = await (await openRepository(shared.address)).verify();
  assert.deepEqual(
    damages.map(({ object }) => object),
    [`snapshots/${newest}`],
  );
  assert.match(await shared.ends(0, undefined, "verify --accept-damage"), /ACCEPTED snapshots/);
  assert.match(await shared.ends(0, undefined, "log"), new RegExp(`verification.*\\bdamage\\b.*${newest}`, "s"));
  await shared.ends(0, undefined, "status");
});

it("a restore that fails on a damaged backup is in the log, unlike its dry run", async () => {
  await using shared = await SharedRepository.start();
  const place = await shared.place();
  await write(place.url, numbered("order", 3));
  await shared.backUp(place);
  await rm(join(shared.address, "packs"), { recursive: true });
  await place.api("STREAM.DELETE.ORDERS");
  for (const words of ["restore latest --dry-run", "restore latest"]) await shared.json<"restore">(place, words);
  const log = await shared.ends(0, undefined, "log --kind restore");
  assert.equal(log.match(/UTC {2}restore/g)?.length, 1, log);
  assert.match(log, /FAILED.*ORDERS/is);
});
