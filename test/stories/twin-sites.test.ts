import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { backupToRepository } from "../../src/backup/repository/backup-to-repository.ts";
import { identifySite } from "../../src/backup/site/identify-site.ts";
import { RelightError } from "../../src/errors.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { guardedStore } from "../../src/repository/store/guarded-store.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { refusingStore } from "../support/refusing-store.ts";
import { runRelight } from "../support/relight-process.ts";
import { addStream } from "../support/site/fill-site.ts";
import { commandsIn } from "../support/site/site-commands.ts";
import { TestSite } from "../support/site/test-site.ts";
import { numbered, type Place, read, SharedRepository, write } from "../support/sites.ts";
import { widens } from "../support/tested-versions.ts";

const real = numbered("real", 20);
const test = numbered("TEST", 5);

/** Staging begins after the backup of production, so its first backup looks just like a total loss. */
async function mistaken(shared: SharedRepository): Promise<Record<"prod" | "staging", Place>> {
  const [prod, staging] = [await shared.place("nats-0"), await shared.place("nats-0")];
  await write(prod.url, real);
  await write(prod.url, ["paid"], "PAYMENTS");
  await shared.backUp(prod);
  await write(staging.url, test);
  assert.match(await shared.backUp(staging), /^nats-0: vanished, /);
  return { prod, staging };
}

async function assertApart(
  shared: SharedRepository,
  { prod, staging }: Record<"prod" | "staging", Place>,
): Promise<void> {
  const { snapshots, unreleased_losses: losses } = await shared.json<"snapshots">(undefined, "snapshots");
  assert.deepEqual(losses, []);
  assert.deepEqual(
    snapshots.slice(0, 2).map(({ site }) => site),
    ["nats-0", "nats-0-2"],
  );
  assert.deepEqual(await shared.stored("nats-0", snapshots[1]?.finished), real);
  assert.deepEqual(await shared.stored("nats-0-2"), test);
  assert.equal(await shared.backUp(staging), "nats-0-2");
  assert.equal(await shared.backUp(prod), "nats-0");
  await shared.ends(0, undefined, "verify --read-data");
}

describe("sites whose names do not tell them apart", () => {
  for (const stream of ["ORDERS", "OTHER"]) {
    it(`ST-20: a stream ${stream} that was written at the same time and shares nothing is another site's`, async () => {
      await using shared = await SharedRepository.start();
      const [prod, staging] = [await shared.place("nats-0"), await shared.place("nats-0")];
      await write(staging.url, test, stream);
      await write(prod.url, real);
      assert.equal(await shared.backUp(prod), "nats-0");
      const printed = await shared.ends(0, staging, "backup");
      assert.match(printed, /first backup of a new site, nats-0-2/);
      assert.doesNotMatch(printed, /site move|undo/);
      for (const place of [prod, staging]) await place.restart({ newAddress: true });
      assert.equal(await shared.backUp(staging), "nats-0-2");
      assert.equal(await shared.backUp(prod), "nats-0");
      // Nothing tells which of the two is lost now.
      await prod.restart({ newAddress: true, emptyDisk: true });
      assert.match(await shared.ends(2, prod, "backup"), /may be any of the sites nats-0 and nats-0-2/);
      assert.equal(await shared.backUp(prod, "--site nats-0"), "nats-0: vanished");
    });
  }

  for (const restarts of [false, true]) {
    it(`ST-21: two histories that take turns are two sites${restarts ? ", also after a restart" : ""}`, async () => {
      await using shared = await SharedRepository.start();
      const places = await mistaken(shared);
      if (restarts) await places.prod.restart();
      // The advice of the mistaken backup does no harm.
      assert.match(await shared.ends(0, places.prod, "undo ORDERS --yes"), /Two sites have taken turns/);
      assert.deepEqual(await read(places.prod.url), real);
      await assertApart(shared, places);
    });
  }

  it("ST-21: so are two sites of other operators, each with its own accounts", widens, async () => {
    await using prod = await TestSite.start({ accounts: ["SHOP"] });
    await using staging = await TestSite.start({ accounts: ["TRIAL"] });
    const relight = await commandsIn(prod);
    await addStream(prod, "SHOP/ORDERS", 20);
    await relight(0, "backup", prod.flags);
    await addStream(staging, "TRIAL/ORDERS", 5);
    await relight(16, "backup", staging.flags);
    assert.match((await relight(0, "backup", prod.flags)).stderr, /Two sites have taken turns/);
    await relight(0, "backup", staging.flags);
    await relight(0, "verify", "--read-data");

    await prod.wipe();
    await relight(2, "restore", "latest", "--yes", prod.flags);
    const { stdout } = await relight(0, "restore", "latest", "--yes", "--site", "n1", prod.flags);
    assert.match(stdout, /Restored 1 account and 1 stream with 20 messages/);
    assert.doesNotMatch(stdout, /TRIAL/);
    await staging.wipe();
    const other = await relight(0, "restore", "latest", "--yes", "--site", "n1-2", staging.flags);
    assert.match(other.stdout, /Restored 1 account and 1 stream with 5 messages/);
  });

  it("ST-22: they are parted after a kill at any write, and on a store that deletes nothing", async () => {
    await using shared = await SharedRepository.start();
    const places = await mistaken(shared);
    await using session = await openTestSession(places.prod.url);
    const whole = await shared.open();
    const locked = refusingStore(new DiskStore(shared.address));
    let allowed = 0;
    for (let isDone = false; !isDone; allowed++) {
      let left = allowed;
      const dying = guardedStore(locked, async () => {
        if (left-- <= 0) throw new RelightError("CANCELLED", "killed");
      });
      isDone = await identifySite({}, whole.through(dying), session).then(
        () => true,
        () => false,
      );
      assert.ok(allowed < 40);
    }
    assert.ok(allowed > 3);
    const { site } = await identifySite({}, whole.through(locked), session);
    assert.match(site.aside?.names[0] ?? "", /^snapshots\/\d/);
    assert.deepEqual((await backupToRepository(whole.through(locked).ofSite(site), session, { tool: "" })).losses, []);
    await assertApart(shared, places);
  });

  const names = { "other names": ["prod", "staging"], "no names": [], "the same names": ["nats-0", "nats-0"] };
  for (const [title, [first, second]] of Object.entries(names)) {
    it(`ST-23: a staging site that was restored from production is another site, with ${title}`, async () => {
      await using shared = await SharedRepository.start();
      const [prod, staging] = [await shared.place(first), await shared.place(second)];
      await write(prod.url, real);
      const site = await shared.backUp(prod);
      await shared.ends(0, staging, "restore latest");
      await write(staging.url, test);
      // Under the same names it may be production after a total loss, until production is seen again.
      const isMistaken = first !== undefined && first === second;
      assert.equal((await shared.backUp(staging)).startsWith("new "), !isMistaken);
      await write(prod.url, ["real 21"]);
      assert.equal(await shared.backUp(prod), site);
      await staging.restart();
      const other = await shared.backUp(staging);
      assert.doesNotMatch(other, new RegExp(`^${site}$|[ :]`));
      assert.deepEqual(await shared.sitesOfSnapshots(), [site, other, site, other]);
      assert.deepEqual(await shared.stored(site), [...real, "real 21"]);
      // Production is known to be alive, so nothing may put staging in its place unasked.
      assert.doesNotMatch(
        await shared.ends(1, staging, `restore latest --site ${site} --if-exists merge --yes`),
        /site move/,
      );
      await shared.ends(2, staging, `site move ${site}`);
    });
  }

  it("ST-23: production keeps its history if it was restarted after the restore of its twin", async () => {
    await using shared = await SharedRepository.start();
    const [prod, staging] = [await shared.place("nats-0"), await shared.place("nats-0")];
    await write(prod.url, real);
    await shared.backUp(prod);
    await shared.ends(0, staging, "restore latest");
    await prod.restart();
    await write(prod.url, ["real 21"]);
    assert.equal(await shared.backUp(prod), "nats-0");
    assert.equal(await shared.backUp(staging), "new nats-0-2");
    assert.equal(await shared.backUp(prod), "nats-0");
  });

  it("ST-23: a copy that nobody has recorded is known by the messages that it got meanwhile", widens, async () => {
    await using shared = await SharedRepository.start();
    const [prod, staging] = [await shared.place("nats-0"), await shared.place("nats-0")];
    await write(prod.url, real);
    await shared.backUp(prod);
    await shared.ends(0, undefined, `export-dir latest ${shared.directory}/all`);
    assert.equal(
      (await runRelight(shared.directory, ["account", "restore", `${shared.directory}/all`, "-s", staging.url])).code,
      0,
    );
    await write(staging.url, test);
    await write(prod.url, numbered("real", 40, 21));
    await shared.backUp(prod);
    assert.equal(await shared.backUp(staging), "new nats-0-2");
  });
});
