import assert from "node:assert/strict";
import { cp, rm } from "node:fs/promises";
import { describe, it } from "node:test";
import { thinOut } from "../../src/agent/maintenance-jobs.ts";
import { siteNamed } from "../../src/repository/sites/pick-sites.ts";
import { readSites } from "../../src/repository/sites/site-list.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { releasedSample } from "../support/released-samples.ts";
import { numbered, read, SharedRepository, write } from "../support/sites.ts";
import { switchedAddress } from "../support/switched-address.ts";
import { testedCases, widens } from "../support/tested-versions.ts";
import { failOver, idsOf, later, named, real } from "../support/two-sites/fail-over.ts";
import { rehearse } from "../support/two-sites/rehearse.ts";

describe("a backup only adds", () => {
  it("ST-15: the store of a repository deletes no snapshot, hold or pack", async () => {
    await using shared = await SharedRepository.start();
    await failOver(shared);
    await shared.ends(0, undefined, "hold latest");
    const { store } = await shared.open();
    const objects = [...(await store.list("snapshots/")), ...(await store.list("packs/"))];
    for (const { name } of objects) await assert.rejects(store.delete(name), { code: "INTERNAL" });
    assert.ok(objects.length >= 5);
  });

  for (const names of testedCases([["n1", "n1"]], ["east", "west"], [])) {
    it(`ST-24: an old host that returns is a question, with servers ${names.join(" and ") || "without names"}`, async () => {
      await using shared = await SharedRepository.start();
      const { east, west } = await failOver(shared, names);
      // The site must not forget the old host over its own restarts.
      for (let restart = 0; restart < (names[0] === "east" ? 9 : 0); restart++) {
        await west.restart();
        await shared.backUp(west, named);
      }
      await shared.ends(0, undefined, "hold latest");
      const before = await idsOf(shared);
      assert.match(await shared.ends(16, east, `backup ${named}`), /used to be prod and is back online/);
      await shared.ends(16, west, `backup ${named}`);
      assert.deepEqual((await idsOf(shared)).slice(0, -2), before);
      const spare = await shared.place("spare");
      assert.match(await shared.ends(0, spare, "restore latest"), /two sets of servers claim to be site prod/);
      assert.deepEqual(await read(spare.url), [...real, ...later]);
      for (const place of [east, west]) await shared.ends(16, place, `undo ORDERS --yes ${named}`);

      await shared.ends(0, undefined, "site keep prod");
      assert.equal(await shared.backUp(west, named), "prod");
      assert.match(await shared.ends(0, undefined, "status"), /No further backups are expected/);
      await east.restart();
      await shared.ends(1, east, `backup ${named}`);
    });

    it(`ST-25: a move takes effect after backups by name, with servers ${names.join(" and ") || "without names"}`, async () => {
      await using shared = await SharedRepository.start();
      const { east, west } = await failOver(shared, names);
      await shared.ends(0, west, "site move prod");
      await east.restart();
      assert.match(await shared.ends(1, east, `backup ${named}`), /has moved to other servers/);
      assert.match(await shared.backUp(east), /^new /);
      assert.equal(await shared.backUp(west, named), "prod");
      assert.deepEqual(await shared.stored("prod"), [...real, ...later]);
    });
  }

  it("ST-24: a claim names the other claims that its answer would end", widens, async () => {
    await using shared = await SharedRepository.start();
    const twin = await shared.place("n1");
    await write(twin.url, ["TWIN"]);
    await rehearse(shared);
    const printed = await shared.ends(16, twin, `backup ${named}`);
    assert.match(printed, /The servers of n1 also claim to be prod.*review them first: relight site ls/s);
  });

  it("ST-24: an old host that returns is a question also if no restore was recorded", widens, async () => {
    await using shared = await SharedRepository.start();
    const east = await shared.place("east");
    const west = await shared.place("west");
    await write(east.url, real);
    await shared.backUp(east, named);
    await east.restart();
    await using offsite = await SharedRepository.start();
    await shared.ends(0, undefined, `copy --to ${offsite.address}`);
    await offsite.ends(0, west, "restore latest");
    assert.equal(await shared.backUp(west, named), "prod");
    assert.equal(await shared.backUp(east, named), "east claims prod");
  });

  it("ST-24: purged servers at the address of their twin are not taken for that one", widens, async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("n1");
    const staging = await shared.place("n1");
    let behind = staging;
    await using service = await switchedAddress(() => behind.url);
    await write(prod.url, real);
    await write(staging.url, ["TEST"]);
    await shared.backUp(prod, named);
    await shared.backUp(service, "--site staging");
    await prod.api("STREAM.PURGE.ORDERS");
    await prod.restart();
    await write(prod.url, ["new"]);
    behind = prod;
    assert.match(await shared.ends(2, service, "backup"), /match more than one site/);
    assert.equal(await shared.backUp(service, named), "prod: messages-lost");
  });

  for (const when of ["before", "after"])
    it(
      `ST-23: a rehearsal that is restarted under another name and address ${when} the site's next backup does not take it`,
      widens,
      async () => {
        await using shared = await SharedRepository.start();
        const prod = await shared.place("a");
        const rehearsal = await shared.place("b");
        await write(prod.url, real);
        await shared.backUp(prod, named);
        await shared.ends(0, rehearsal, "restore latest");
        await write(rehearsal.url, ["TEST"]);
        if (when === "after") await shared.backUp(prod, named);
        await rehearsal.restart({ name: "c" });
        await using elsewhere = await switchedAddress(() => rehearsal.url);
        assert.match(await shared.backUp(elsewhere), /claims prod$/);
      },
    );

  it("ST-23: nor does staging that was refreshed from it", widens, async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place(undefined);
    const staging = await shared.place(undefined);
    await write(prod.url, real);
    await write(staging.url, ["TEST"]);
    await shared.backUp(prod, named);
    await shared.backUp(staging, "--site staging");
    const refresh = `restore latest --if-exists replace --yes ${named} --to-site staging`;
    for (const [flag, placed] of [
      ["--site staging", /^staging$/],
      ["", / claims prod$/],
    ] as const) {
      await shared.ends(0, staging, refresh);
      await staging.restart({ newAddress: true });
      await write(staging.url, ["TEST"]);
      assert.match(await shared.backUp(staging, flag), placed);
      assert.deepEqual(await shared.stored("prod"), real);
    }
  });

  it("ST-24: retention keeps the last backup of a claimant, so its loss shows after the answer", widens, async () => {
    await using shared = await SharedRepository.start();
    const { east } = await failOver(shared);
    await east.api("STREAM.PURGE.ORDERS");
    await shared.backUp(east, named);
    assert.match(await shared.ends(0, undefined, "forget --keep-last 1"), /kept +open claim/);
    await shared.ends(0, undefined, "site move prod --to east");
    assert.equal(await shared.backUp(east, named), "prod: messages-lost");
  });

  it("ST-24: another name for restarted servers is a question, and hides no loss", widens, async () => {
    await using shared = await SharedRepository.start();
    const place = await shared.place("n1");
    await write(place.url, real);
    await shared.backUp(place, named);
    await place.api("STREAM.PURGE.ORDERS", { keep: 2 });
    await place.restart();
    assert.equal(await shared.backUp(place, "--site prd"), "prd claims prod");
    await shared.ends(0, undefined, "site move prod --to prd");
    assert.equal(await shared.backUp(place, named), "prod: messages-lost");
  });

  it("ST-24: production is a question after a rehearsal with other streams, also if it was restarted", async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("n1");
    const rehearsal = await shared.place("n1");
    await write(prod.url, real);
    await shared.backUp(prod, named);
    await prod.restart();
    await write(rehearsal.url, ["TEST"], "EVENTS");
    assert.match(
      await shared.ends(16, rehearsal, `backup ${named}`),
      /back them up now\. .* Relight will ask you to choose/,
    );
    assert.equal(await shared.backUp(prod, named), "n1 claims prod");
    await shared.ends(0, undefined, "site move prod --to n1 --yes");
    assert.equal(await shared.backUp(prod, named), "prod");
    const spare = await shared.place("spare");
    await shared.ends(0, spare, `restore latest ${named}`);
    assert.deepEqual([await read(spare.url), await read(spare.url, "EVENTS")], [real, []]);
  });

  it("ST-18: what 1.0.0 has parted stays apart", async () => {
    await using shared = await SharedRepository.start();
    await rm(shared.address, { recursive: true });
    await cp(releasedSample("parted-repository"), shared.address, { recursive: true });
    assert.deepEqual(await shared.sitesOfSnapshots(), ["nats-0", "nats-0-2"]);
    assert.deepEqual(await shared.stored("nats-0-2"), numbered("TEST", 5));
    const place = await shared.place("nats-0");
    await shared.ends(0, place, "restore latest --site nats-0");
    assert.deepEqual(await read(place.url), real);
    assert.equal(await shared.backUp(place, "--site nats-0"), "nats-0");
    assert.equal((await new DiskStore(shared.address).list("snapshots/2")).length, 3);
    await shared.ends(0, undefined, "verify --read-data");
  });

  it("ST-2: a restore onto the host of a dismissed rehearsal asks for the site", widens, async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("n1");
    const lab = await shared.place("n1");
    await write(prod.url, real);
    await shared.backUp(prod, named);
    await shared.ends(0, lab, "restore latest");
    await shared.backUp(prod, named);
    assert.match(await shared.backUp(lab), / claims prod/);
    await shared.ends(0, undefined, "site keep prod");
    await lab.restart({ emptyDisk: true });
    assert.match(await shared.ends(2, lab, "restore latest"), /no longer in use.*--site/s);
  });

  it("ST-15: an agent's retention deletes nothing of a site that is in question", widens, async () => {
    await using shared = await SharedRepository.start();
    const { east } = await failOver(shared);
    for (const text of ["one", "two"]) {
      await write(east.url, [text]);
      await shared.backUp(east, named);
    }
    const whole = await shared.open();
    const own = whole.ofSite(siteNamed(await readSites(whole), "east"));
    const forgotten = async (): Promise<number> =>
      (await thinOut(own, { policy: { last: 1 } }, new AbortController().signal)).forgotten;
    assert.equal(await forgotten(), 0);
    await shared.ends(0, undefined, "site keep prod");
    assert.equal(await forgotten(), 1);
  });

  it("ST-23: a clone with other server names and a name of its own does not take an unnamed site", widens, async () => {
    await using shared = await SharedRepository.start();
    const place = await shared.place("main");
    await write(place.url, real);
    await shared.backUp(place);
    await place.restart({ name: "clone" });
    assert.equal(await shared.backUp(place, "--site staging"), "new staging");
  });
});
