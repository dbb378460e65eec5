import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { LocalCluster } from "../../src/drill/servers/local-cluster.ts";
import { runRelight } from "../support/relight-process.ts";
import { addStream } from "../support/site/fill-site.ts";
import { commandsIn } from "../support/site/site-commands.ts";
import { TestSite } from "../support/site/test-site.ts";
import { numbered, type Place, read, SharedRepository, write } from "../support/sites.ts";
import { switchedAddress } from "../support/switched-address.ts";
import { isLong, testedCases, widens } from "../support/tested-versions.ts";

const real = numbered("real", 20);
const test = numbered("TEST", 5);

/** Staging begins after the backup of production, so its first backup looks just like a total loss elsewhere. */
async function twins(shared: SharedRepository): Promise<Record<"prod" | "staging", Place>> {
  const prod = await shared.place("nats-0");
  const staging = await shared.place("nats-0");
  await write(prod.url, real);
  await write(prod.url, ["paid"], "PAYMENTS");
  await shared.backUp(prod);
  await write(staging.url, test);
  return { prod, staging };
}

describe("sites whose names do not tell them apart", () => {
  for (const stream of testedCases(["ORDERS"], "OTHER")) {
    it(`ST-20: a stream ${stream} that was written at the same time and shares nothing is another site's`, async () => {
      await using shared = await SharedRepository.start();
      const prod = await shared.place("nats-0");
      const staging = await shared.place("nats-0");
      await write(staging.url, test, stream);
      // A message counts as older than a backup only beyond the uncertainty of the clocks, which can be a second.
      await sleep(1_500);
      await write(prod.url, real);
      assert.equal(await shared.backUp(prod), "nats-0");
      const printed = await shared.ends(0, staging, "backup");
      assert.match(printed, /First backup of new site nats-0-2/);
      assert.doesNotMatch(printed, /site move|undo/);
      for (const place of [prod, staging]) await place.restart({ newAddress: true });
      assert.equal(await shared.backUp(staging), "nats-0-2");
      assert.equal(await shared.backUp(prod), "nats-0");
      // Nothing tells which of the two is lost now.
      await prod.restart({ newAddress: true, emptyDisk: true });
      assert.match(await shared.ends(2, prod, "backup"), /match more than one site: nats-0 and nats-0-2/);
      assert.equal(await shared.backUp(prod, "--site nats-0"), "nats-0: vanished");
    });
  }

  it("ST-21: a twin is backed up apart from its first backup on, and no undo mixes the two", async () => {
    await using shared = await SharedRepository.start();
    const { prod, staging } = await twins(shared);
    assert.match(
      await shared.ends(16, staging, "backup"),
      /relight site keep nats-0 .*relight site move nats-0 --to nats-0-2 /,
    );
    await shared.ends(16, staging, "undo ORDERS --yes");
    assert.match(await shared.ends(0, prod, "backup"), /two sets of servers claim to be site nats-0/);
    assert.match(await shared.ends(0, undefined, "ls latest"), /ORDERS +20 /);
    await shared.ends(1, undefined, "status");
    await shared.ends(0, undefined, "site keep nats-0");
    await shared.ends(0, undefined, "status");
    for (const place of [prod, staging]) await place.restart();
    assert.deepEqual([await shared.backUp(prod), await shared.backUp(staging)], ["nats-0", "nats-0-2"]);
    assert.deepEqual([await shared.stored("nats-0"), await shared.stored("nats-0-2")], [real, test]);
  });

  for (const restarts of [false, true]) {
    it(
      `ST-21: a twin at the same address is found out when production is back${restarts ? ", also after a restart" : ""}`,
      widens,
      async () => {
        await using shared = await SharedRepository.start();
        const prod = await shared.place("nats-0");
        const staging = await shared.place("nats-0");
        let behind = prod;
        await using service = await switchedAddress(() => behind.url);
        await write(prod.url, real);
        await shared.backUp(service);
        await write(staging.url, test);
        behind = staging;
        assert.match(await shared.backUp(service), /^nats-0: /);
        if (restarts) await prod.restart();
        behind = prod;
        assert.match(await shared.ends(16, service, "undo ORDERS --yes"), /blocked by a site conflict/);
        assert.equal(await shared.backUp(service), "nats-0-2 claims nats-0");
        behind = staging;
        await shared.ends(16, service, "backup");
        await shared.ends(16, service, "undo ORDERS --yes");
        assert.match(await shared.ends(0, undefined, "site move nats-0 --to nats-0-2"), /Set aside 2 snapshots/);
        assert.deepEqual(await shared.stored("nats-0"), real);
        // As a new site, the twin would make the site's own address look healthy.
        assert.equal(await shared.backUp(service), "nats-0-3 claims nats-0");
        behind = prod;
        assert.equal(await shared.backUp(service), "nats-0");
        assert.deepEqual([await read(prod.url), await read(staging.url)], [real, test]);
      },
    );
  }

  it("ST-21: so is an old host that returns under the names and the address of its replacement", widens, async () => {
    await using shared = await SharedRepository.start();
    const east = await shared.place("nats-0");
    const west = await shared.place("nats-0");
    let behind = east;
    await using service = await switchedAddress(() => behind.url);
    await write(east.url, real);
    await shared.backUp(service, "--site prod");
    behind = west;
    await shared.ends(0, service, "restore latest");
    await write(west.url, test);
    await write(west.url, ["paid"], "PAYMENTS");
    assert.equal(await shared.backUp(service, "--site prod"), "prod");
    await east.restart();
    behind = east;
    assert.equal(await shared.backUp(service, "--site prod"), "nats-0 claims prod");
    // One of two changed streams is no failback.
    await shared.ends(0, service, "restore latest PAYMENTS --site prod --to-site nats-0");
    assert.match(await shared.ends(0, undefined, "site move prod --to nats-0"), /Set aside 1 snapshot/);
    assert.equal(await shared.backUp(service, "--site prod"), "prod");
  });

  for (const step of ["site move prod", "forget --keep-last 1"]) {
    it(`ST-21: so is one whose last messages no backup has any more, after ${step}`, widens, async () => {
      await using shared = await SharedRepository.start();
      const east = await shared.place("nats-0");
      const west = await shared.place("nats-0");
      let behind = east;
      await using service = await switchedAddress(() => behind.url);
      await east.api("STREAM.CREATE.KEYS", { name: "KEYS", subjects: ["KEYS"], max_msgs: 1 });
      await write(east.url, ["old"], "KEYS");
      await write(east.url, real);
      await shared.backUp(service, "--site prod");
      // A message counts as older than a backup only by more than a busy machine takes to read two clocks.
      await sleep(2_000);
      behind = west;
      await shared.ends(0, service, "restore latest");
      await write(west.url, ["new", "newer"], "KEYS");
      if (step.startsWith("site")) await shared.ends(0, service, step);
      await shared.backUp(service, "--site prod");
      if (step.startsWith("forget")) await shared.ends(0, undefined, step);
      await east.restart();
      behind = east;
      assert.equal(await shared.backUp(service, "--site prod"), "nats-0 claims prod");
      assert.deepEqual(await shared.stored("prod", "latest", "KEYS"), ["newer"]);
    });
  }

  for (const retention of ["limits", "workqueue"]) {
    it(`ST-21: so is one whose stream with ${retention} has got further than its replacement's`, widens, async () => {
      await using shared = await SharedRepository.start();
      const east = await shared.place();
      const west = await shared.place();
      await east.api("STREAM.CREATE.JOBS", { name: "JOBS", subjects: ["JOBS"], retention });
      await write(east.url, real);
      await write(east.url, ["first"], "JOBS");
      await shared.backUp(east, "--site prod");
      await shared.ends(0, west, "restore latest");
      await write(west.url, test, "JOBS");
      assert.equal(await shared.backUp(west, "--site prod"), "prod");
      await east.restart({ newAddress: retention === "limits" });
      await write(east.url, real, "JOBS");
      if (retention === "workqueue") await east.api("STREAM.PURGE.JOBS");
      assert.match(await shared.backUp(east, "--site prod"), / claims prod$/);
    });
  }

  it("ST-23: production that has lost a stream is not the staging site that it has seeded", widens, async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("nats-0");
    const staging = await shared.place("nats-0");
    let behind = prod;
    await using service = await switchedAddress(() => behind.url);
    await write(prod.url, ["item"], "CATALOG");
    await write(prod.url, ["cached"], "CACHE");
    await write(prod.url, real);
    await shared.backUp(service, "--site prod");
    await shared.ends(0, staging, "restore latest CATALOG");
    behind = staging;
    await shared.backUp(service, "--site staging");
    await prod.api("STREAM.DELETE.CACHE");
    await prod.restart();
    behind = prod;
    assert.equal(await shared.backUp(service, "--site prod"), "prod: vanished");
  });

  it("ST-21: no member of a cluster that a site has left takes it back before its next backup", widens, async () => {
    await using shared = await SharedRepository.start();
    await using east = await LocalCluster.start({ version: "2.15" });
    await using west = await LocalCluster.start({ version: "2.15" });
    await Promise.all([east.ready(), west.ready()]);
    await write(east.url, real, "ORDERS", 3);
    await shared.backUp(east.servers[0], "--site prod");
    await shared.ends(0, west.servers[0], "restore latest");
    await shared.ends(0, west.servers[0], "site move prod --yes");
    assert.match(await shared.ends(1, east.servers[1], "backup --site prod"), /has moved to other servers/);
    assert.equal(await shared.backUp(west.servers[1], "--site prod"), "prod");
  });

  it("ST-21: so are two sites of other operators, each with its own accounts", widens, async () => {
    await using prod = await TestSite.start({ accounts: ["SHOP"] });
    await using staging = await TestSite.start({ accounts: ["TRIAL"] });
    const relight = await commandsIn(prod);
    await addStream(prod, "SHOP/ORDERS", 20);
    await relight(0, "backup", prod.flags);
    await addStream(staging, "TRIAL/ORDERS", 5);
    await relight(16, "backup", staging.flags);
    assert.match((await relight(0, "backup", prod.flags)).stderr, /two sets of servers claim to be site n1/);
    await relight(0, "site", "keep", "n1");
    await relight(0, "backup", staging.flags);
    await relight(0, "verify", "--read-data");

    await prod.wipe();
    const { stdout } = await relight(0, "restore", "latest", "--yes", "--site", "n1", prod.flags);
    assert.match(stdout, /Restored 1 account and 1 stream with 20 messages/);
    assert.doesNotMatch(stdout, /TRIAL/);
    await staging.wipe();
    const other = await relight(0, "restore", "latest", "--yes", "--site", "n1-2", staging.flags);
    assert.match(other.stdout, /Restored 1 account and 1 stream with 5 messages/);
  });

  const names = { "other names": ["prod", "staging"], "no names": [], "the same names": ["nats-0", "nats-0"] };
  for (const [title, [first, second]] of Object.entries(names).slice(0, isLong ? undefined : 1)) {
    it(`ST-23: a staging site that was restored from production is another site, with ${title}`, async () => {
      await using shared = await SharedRepository.start();
      const prod = await shared.place(first);
      const staging = await shared.place(second);
      await write(prod.url, real);
      const site = await shared.backUp(prod);
      await shared.ends(0, staging, "restore latest");
      await write(staging.url, test);
      await write(prod.url, ["real 21"]);
      assert.equal(await shared.backUp(prod), site);
      const isTwin = first !== undefined && first === second;
      assert.match(await shared.backUp(staging), isTwin ? / claims / : /^new /);
      await shared.ends(0, undefined, `site keep ${site}`);
      await staging.restart();
      const other = await shared.backUp(staging);
      assert.doesNotMatch(other, new RegExp(`^${site}$|[ :]`));
      assert.deepEqual(await shared.sitesOfSnapshots(), [site, site, other, other]);
      assert.deepEqual(await shared.stored(site), [...real, "real 21"]);
      // Production is known to be alive, so nothing may put staging in its place unasked.
      assert.doesNotMatch(
        await shared.ends(1, staging, `restore latest --site ${site} --if-exists merge --yes`),
        /site move/,
      );
      await shared.ends(2, staging, `site move ${site}`);
    });
  }

  for (const isAlive of [true, false]) {
    it(
      `ST-23: a restarted twin with all messages of a production that is ${isAlive ? "idle is a question" : "gone is the site"}`,
      widens,
      async () => {
        await using shared = await SharedRepository.start();
        const prod = await shared.place("nats-0");
        const twin = await shared.place("nats-0");
        await write(prod.url, real);
        await shared.backUp(prod);
        await shared.ends(0, twin, "restore latest");
        if (isAlive) await shared.backUp(prod);
        await write(twin.url, test);
        await twin.restart();
        assert.equal(await shared.backUp(twin), isAlive ? "nats-0-2 claims nats-0" : "nats-0");
      },
    );
  }

  it("ST-23: production keeps its history if it was restarted after the restore of its twin", widens, async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("nats-0");
    const staging = await shared.place("nats-0");
    await write(prod.url, real);
    await shared.backUp(prod);
    await shared.ends(0, staging, "restore latest");
    await prod.restart();
    await write(prod.url, ["real 21"]);
    assert.equal(await shared.backUp(prod), "nats-0");
    assert.equal(await shared.backUp(staging), "nats-0-2 claims nats-0");
    assert.equal(await shared.backUp(prod), "nats-0");
  });

  const claim = "nats-0-2 claims nats-0";
  for (const { title, changed, deleted, isRestarted, later, outcome } of [
    { title: "is a question", changed: "ORDERS", later: "PAYMENTS", outcome: claim },
    { title: "is a question also for a new stream", changed: "NEW", later: "PAYMENTS", outcome: claim },
    { title: "is the site once it has that backup too", changed: "ORDERS", deleted: true, later: "ORDERS PAYMENTS" },
    {
      title: "is a question also after a restart",
      changed: "ORDERS",
      isRestarted: true,
      later: "PAYMENTS",
      outcome: claim,
    },
  ]) {
    it(`ST-23: a twin whose first restore was before production's last backup ${title}`, widens, async () => {
      await using shared = await SharedRepository.start();
      const { prod, staging } = await twins(shared);
      await staging.api("STREAM.DELETE.ORDERS");
      await shared.ends(0, staging, "restore latest ORDERS");
      await write(prod.url, ["later"], changed);
      await shared.ends(0, prod, `backup ${changed}`);
      if (deleted) await staging.api("STREAM.DELETE.ORDERS");
      if (isRestarted) await staging.restart();
      await shared.ends(0, staging, `restore latest ${later}`);
      assert.equal((await shared.backUp(staging)).replace(/:.*/, ""), outcome ?? "nats-0");
    });
  }

  it(
    "ST-24: a cluster that a rehearsal has displaced is a question through a server that nobody has met",
    widens,
    async () => {
      await using shared = await SharedRepository.start();
      await using prod = await LocalCluster.start({ version: "2.15" });
      await using rehearsal = await LocalCluster.start({ version: "2.15" });
      await Promise.all([prod.ready(), rehearsal.ready()]);
      await write(prod.url, real, "ORDERS", 3);
      await shared.backUp(prod.servers[0], "--site prod");
      await shared.ends(0, rehearsal.servers[0], "restore latest");
      assert.equal(await shared.backUp(rehearsal.servers[0]), "prod");
      await write(prod.url, ["real 21"], "ORDERS", 3);
      assert.match(
        await shared.ends(16, prod.servers[1], "backup --site prod"),
        /two sets of servers claim to be.*is back online/s,
      );
    },
  );

  it("ST-23: a copy that nobody has recorded is known by the messages that it got meanwhile", widens, async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("nats-0");
    const staging = await shared.place("nats-0");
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
    assert.equal(await shared.backUp(staging), "nats-0-2 claims nats-0");
  });
});
