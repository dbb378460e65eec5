import assert from "node:assert/strict";
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { RelightError } from "../../src/errors.ts";
import { moveSite } from "../../src/maintenance/sites/move-site.ts";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { guardedStore } from "../../src/repository/store/guarded-store.ts";
import { eventually } from "../support/eventually.ts";
import { refusingStore } from "../support/refusing-store.ts";
import { startRelight } from "../support/relight-process.ts";
import { read, SharedRepository, write } from "../support/sites.ts";
import { switchedAddress } from "../support/switched-address.ts";
import { widens } from "../support/tested-versions.ts";
import { failOver, idsOf, later, named, real } from "../support/two-sites/fail-over.ts";
import { rehearse } from "../support/two-sites/rehearse.ts";
import { contentOf } from "../support/two-sites/stored-snapshots.ts";

describe("a move of a site", () => {
  it(
    "ST-25: servers that a move has left are a question at a new address, also with all the site's backups",
    widens,
    async () => {
      await using shared = await SharedRepository.start();
      const east = await shared.place("n1");
      const west = await shared.place("n1");
      await write(east.url, real);
      await shared.backUp(east, named);
      await shared.ends(0, west, "restore latest");
      await shared.ends(0, west, "site move prod");
      await shared.backUp(west, named);
      await east.restart({ newAddress: true });
      assert.match(await shared.backUp(east, named), / claims prod$/);
      await shared.ends(0, undefined, "site keep prod");
      await write(west.url, later);
      await shared.backUp(west, named);
      await west.restart({ newAddress: true });
      assert.equal(await shared.backUp(west, named), "prod");
    },
  );

  it(
    "ST-25: an old disk with messages from after a move is not that of the servers that were left",
    widens,
    async () => {
      await using shared = await SharedRepository.start();
      const prod = await shared.place("n1");
      await write(prod.url, real);
      await shared.backUp(prod, named);
      await prod.restart();
      await shared.ends(0, prod, "site move prod --yes");
      await write(prod.url, later);
      await shared.backUp(prod, named);
      const old = join(shared.directory, "old-disk");
      await cp(prod.disk, old, { recursive: true });
      await write(prod.url, ["last"]);
      await shared.backUp(prod, named);
      await prod.restart({ emptyDisk: true }, () => cp(old, prod.disk, { recursive: true }));
      assert.equal(await shared.backUp(prod, named), "prod: went-back");
    },
  );

  it("ST-25: a twin that was dismissed does not get the site when it is built again", widens, async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("n1");
    const twin = await shared.place("n1");
    for (const place of [prod, twin]) await write(place.url, place === prod ? real : later);
    for (const place of [prod, twin]) await shared.backUp(place, named);
    await shared.ends(0, undefined, "site keep prod");
    await twin.restart({ emptyDisk: true });
    await write(twin.url, later);
    assert.match(await shared.ends(1, twin, `backup ${named}`), /does not match site prod/);
  });

  it(
    "ST-22: a stranger's snapshot is set aside also if the site's own server was purged meanwhile",
    widens,
    async () => {
      await using shared = await SharedRepository.start();
      const east = await shared.place("east");
      const other = await shared.place("other");
      await write(east.url, real);
      await shared.backUp(east, named);
      await write(other.url, ["stranger"]);
      await shared.backUp(other, named);
      await east.api("STREAM.PURGE.ORDERS");
      await east.restart();
      await shared.backUp(east, named);
      assert.match(await shared.ends(0, undefined, "site move prod --to east"), /Set aside 1 snapshot/);
    },
  );

  it("ST-25: servers that a site has left do not become another one by a stream from there", widens, async () => {
    await using shared = await SharedRepository.start();
    const old = await shared.place();
    const staging = await shared.place();
    const spare = await shared.place("spare");
    await write(old.url, real);
    await write(staging.url, ["TEST"]);
    await write(staging.url, ["TEST"], "EVENTS");
    await shared.backUp(old, named);
    await shared.backUp(staging, "--site staging");
    await shared.ends(0, old, "restore latest EVENTS --site staging --to-site prod");
    await shared.ends(0, spare, "site move prod --yes");
    await old.restart();
    assert.doesNotMatch(await shared.backUp(old), /^staging/);
  });

  it("ST-22: a move back names the backups of those servers that stay set aside", widens, async () => {
    await using shared = await SharedRepository.start();
    const { east, west } = await failOver(shared);
    const id = (await idsOf(shared)).at(-1);
    await shared.ends(16, east, `backup ${named}`);
    assert.doesNotMatch(await shared.ends(0, undefined, "site move prod --to east"), /earlier move/);
    assert.equal((await shared.json<"site move">(west, "site move prod --yes")).still_aside, id);
  });

  it("ST-25: a move leaves the losses of the site that it ends open", async () => {
    await using shared = await SharedRepository.start();
    const east = await shared.place("east");
    const west = await shared.place("west");
    await write(east.url, real);
    await shared.backUp(east, named);
    await write(west.url, later, "NEW");
    await shared.backUp(west);
    await west.api("STREAM.PURGE.NEW");
    await shared.ends(16, west, "backup");
    await shared.ends(0, undefined, "site move prod --to west --yes");
    assert.match(await shared.ends(1, undefined, "status --site west"), /NEW/);
    await shared.ends(0, undefined, "release NEW --site west");
    await shared.ends(0, undefined, "status --site west");
  });

  it("ST-25: a restore after a move names the newer backup that the servers made as another site", widens, async () => {
    await using shared = await SharedRepository.start();
    const { east } = await failOver(shared);
    await shared.backUp(east, named);
    await shared.ends(0, undefined, "site move prod --to east");
    const printed = await shared.ends(0, await shared.place("spare"), "restore latest");
    assert.match(printed, new RegExp(`specify snapshot ${(await idsOf(shared)).at(-1)}`));
  });

  it("ST-26: a follower of the old servers stops at a move, and its log continues no backup of the new ones", async () => {
    await using shared = await SharedRepository.start();
    const east = await shared.place("east");
    const west = await shared.place("west");
    await write(east.url, real);
    const follower = startRelight(shared.directory, [
      "backup",
      "--follow",
      "--site",
      "prod",
      "-r",
      shared.address,
      "-s",
      east.url,
    ]);
    let hasEnded = false;
    void follower.ended.then(() => (hasEnded = true));
    try {
      await eventually(async () => assert.equal((await idsOf(shared)).length, 1));
      await shared.ends(0, west, "restore latest");
      await write(west.url, ["west"]);
      await shared.ends(0, west, "site move prod --yes");
      await shared.backUp(west, named);
      await eventually(async () => {
        await write(east.url, ["east", "east"]);
        assert.ok(hasEnded);
      }, 200);
    } finally {
      follower.child.kill("SIGKILL");
    }
    assert.match((await follower.ended).stderr, /the site has moved to other servers/);
    assert.deepEqual(await shared.stored("prod"), [...real, "west"]);
    assert.equal(await shared.backUp(west, named), "prod");
  });

  it("ST-25: a site that goes back to its old host with a restore keeps its whole history", widens, async () => {
    await using shared = await SharedRepository.start();
    const { east } = await failOver(shared);
    assert.equal(await shared.backUp(east, named), "east claims prod");
    await shared.ends(0, east, "restore latest --if-exists merge --yes --site prod --to-site east");
    assert.equal((await shared.json<"site move">(east, "site move prod")).set_aside, 0);
    assert.equal(await shared.backUp(east, named), "prod");
    assert.deepEqual(await shared.stored("prod"), [...real, ...later]);
  });

  it("ST-22: a decision sets a rehearsal's snapshots aside, and they stay, also in a copy", async () => {
    await using shared = await SharedRepository.start();
    const { prod, rehearsal } = await rehearse(shared);
    const [, aside = "", claimed] = await idsOf(shared);
    const copy = join(shared.directory, "copy");
    await Repository.init(new DiskStore(copy), undefined);
    await shared.ends(0, undefined, `copy --to ${copy}`);
    await shared.ends(16, rehearsal, `backup ${named}`);
    const spare = await shared.place("spare");
    assert.match(await shared.ends(16, spare, "restore latest"), new RegExp(` and ${claimed} \\(site `));
    await shared.ends(16, undefined, "site keep n1");
    await shared.ends(16, undefined, "site remove n1 --yes");

    await prod.api("STREAM.PURGE.ORDERS");
    await shared.ends(0, undefined, "site move prod --to n1");
    assert.equal(await shared.backUp(prod, named), "prod: messages-lost");
    await shared.ends(0, prod, "undo ORDERS --yes");
    assert.deepEqual(await read(prod.url), real);
    assert.equal(await shared.backUp(prod, named), "prod");
    await shared.ends(0, undefined, `copy --to ${copy}`);
    await shared.ends(0, undefined, "forget --keep-last 1");
    for (const _step of [1, 2]) await shared.ends(0, undefined, "prune --grace 0s");
    const { snapshots } = await shared.json<"snapshots">(undefined, "snapshots");
    const setAside = snapshots.filter((one) => one.set_aside);
    assert.equal(setAside.length, 2);
    for (const address of [shared.address, copy]) {
      assert.deepEqual(await contentOf(address, "latest"), { ORDERS: real, EVENTS: [] });
      for (const { id } of setAside) assert.deepEqual((await contentOf(address, id)).EVENTS, ["TEST"]);
    }
    assert.deepEqual((await contentOf(copy, setAside[0]?.finished ?? "")).EVENTS, []);
    await shared.ends(0, spare, `restore ${aside}`);
    assert.deepEqual(await read(spare.url), [...real, "TEST"]);
    await shared.ends(0, undefined, "verify --read-data");
    await shared.ends(0, undefined, `forget ${aside}`);
    assert.ok(!(await idsOf(shared)).includes(aside));
  });

  it("ST-22: a move is finished after a kill at any write, on a store that deletes nothing", async () => {
    await using shared = await SharedRepository.start();
    const { prod } = await rehearse(shared);
    const whole = await shared.open();
    const before = await idsOf(shared);
    const request = { name: "prod", to: "n1", dryRun: false, agree: async () => {} };
    let allowed = 0;
    for (let isDone = false; !isDone; allowed++) {
      let left = allowed;
      const dying = guardedStore(refusingStore(new DiskStore(shared.address)), async (name) => {
        if (name.startsWith("site-list/") && left-- <= 0) throw new RelightError("CANCELLED", "killed");
      });
      isDone = await moveSite({}, whole.through(dying), request).then(
        () => true,
        () => false,
      );
      assert.deepEqual(await idsOf(shared), before);
      assert.ok(allowed < 10);
    }
    assert.ok(allowed > 2);
    assert.equal(await shared.backUp(prod, named), "prod");
    assert.match(await shared.ends(3, undefined, "status"), /Set-aside snapshots/);
  });

  it("ST-25: the new servers of a site may take the address of those that it has left", widens, async () => {
    await using shared = await SharedRepository.start();
    const east = await shared.place("n1");
    const west = await shared.place("n1");
    let behind = east;
    await using service = await switchedAddress(() => behind.url);
    await write(east.url, real);
    await shared.backUp(service, named);
    await shared.ends(0, west, "restore latest");
    await shared.ends(0, west, "site move prod");
    await write(west.url, ["west"]);
    await shared.backUp(west, named);
    await west.restart();
    behind = west;
    assert.equal(await shared.backUp(service, named), "prod");
  });

  it("ST-22: a failback that lacks the last backups of the other servers sets those aside", widens, async () => {
    await using shared = await SharedRepository.start();
    const east = await shared.place("east");
    const west = await shared.place("west");
    await write(east.url, real);
    await shared.backUp(east, named);
    await shared.ends(0, west, "restore latest");
    await write(west.url, ["west 1"]);
    await shared.backUp(west, named);
    await east.restart();
    assert.equal(await shared.backUp(east, named), "east claims prod");
    await shared.ends(0, east, "restore latest --if-exists merge --site prod --to-site east --yes");
    assert.doesNotMatch(await shared.ends(0, undefined, "site move prod --to east --dry-run"), /Set aside/);
    await write(west.url, ["west 2"]);
    await shared.backUp(west, named);
    assert.match(await shared.ends(0, undefined, "site move prod --to east"), /Set aside 2 snapshots/);
  });

  it("ST-22: so does a failback that has merged an earlier backup of theirs", widens, async () => {
    await using shared = await SharedRepository.start();
    const { east, west } = await failOver(shared);
    const earlier = (await idsOf(shared)).at(-1);
    await write(west.url, ["last"]);
    await shared.backUp(west, named);
    assert.equal(await shared.backUp(east, named), "east claims prod");
    await shared.ends(0, east, `restore ${earlier} --if-exists merge --site prod --to-site east --yes`);
    assert.match(await shared.ends(0, undefined, "site move prod --to east"), /Set aside 2 snapshots/);
  });

  it("ST-22: a move to an empty host with an old name sets nothing aside", widens, async () => {
    await using shared = await SharedRepository.start();
    const east = await shared.place("east");
    const west = await shared.place("west");
    await write(east.url, real);
    await shared.backUp(east, named);
    await shared.ends(0, west, "restore latest");
    await write(west.url, ["west"]);
    await shared.backUp(west, named);
    await east.restart({ emptyDisk: true, newAddress: true });
    assert.doesNotMatch(await shared.ends(0, east, "site move prod --yes"), /Set aside/);
    assert.deepEqual(await shared.stored("prod"), [...real, "west"]);
  });
});
