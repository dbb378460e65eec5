import assert from "node:assert/strict";
import { cp, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { backupToRepository } from "../../src/backup/repository/backup-to-repository.ts";
import { LocalCluster } from "../../src/drill/servers/local-cluster.ts";
import type { LocalServer } from "../../src/drill/servers/local-server.ts";
import { moveSite } from "../../src/maintenance/sites/move-site.ts";
import { readOnlyStore } from "../../src/repository/store/guarded-store.ts";
import { eventually } from "../support/eventually.ts";
import { startGateways } from "../support/gateways.ts";
import { jsRequest } from "../support/js-request.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { summaryOf } from "../support/relight-process.ts";
import { addStream } from "../support/site/fill-site.ts";
import { commandsIn } from "../support/site/site-commands.ts";
import { TestSite } from "../support/site/test-site.ts";
import { type Change, numbered, read, SharedRepository, withConnection, write } from "../support/sites.ts";
import { testedCases, testedVersions, widens } from "../support/tested-versions.ts";

const real = numbered("real", 20);

describe("a site stays the same", () => {
  for (const version of testedVersions(["2.15"], "2.9", "2.10", "2.12")) {
    for (const name of testedCases(["prod"], undefined)) {
      const site = name ?? "site-1";
      it(`ST-10: ${version}, ${name ? "with" : "without"} a name: through restarts and new addresses, also with a loss`, async () => {
        await using shared = await SharedRepository.start();
        const place = await shared.place(name, version);
        await write(place.url, real);
        await write(place.url, ["other"], "OTHER");
        assert.equal(await shared.backUp(place), site);
        for (const change of [{}, { newAddress: true }]) {
          await place.restart(change);
          await write(place.url, ["more"]);
          assert.equal(await shared.backUp(place), site);
        }
        await place.api("STREAM.DELETE.ORDERS");
        await place.restart({ newAddress: true });
        assert.equal(await shared.backUp(place), `${site}: vanished`);
      });
    }
  }

  const totalLosses = testedCases<readonly [string, string | undefined, Change]>(
    [["under the old name at the old address", "prod", {}]],
    ["at the old address under another name", "prod", { name: "rebuilt" }],
    ["at the old address without a name", undefined, {}],
  );
  for (const [title, name, change] of totalLosses) {
    it(`ST-11: through a total loss ${title}`, async () => {
      await using shared = await SharedRepository.start();
      const place = await shared.place(name);
      await write(place.url, real);
      const site = await shared.backUp(place);
      await place.restart({ ...change, emptyDisk: true });
      await write(place.url, ["after the loss"]);
      assert.equal(await shared.backUp(place), `${site}: created-anew`);
      await shared.ends(0, place, "undo ORDERS --yes");
      assert.deepEqual(await read(place.url), [...real, "after the loss"]);
      await place.restart();
      assert.equal(await shared.backUp(place), site);
    });
  }

  it(
    "ST-11: through a total loss under the old name elsewhere, once a restore or a person has said so",
    widens,
    async () => {
      await using shared = await SharedRepository.start();
      const place = await shared.place("prod");
      await write(place.url, real);
      await shared.backUp(place);
      await place.restart({ newAddress: true, emptyDisk: true });
      await shared.ends(0, place, "restore latest");
      assert.match(
        await shared.ends(0, place, "backup"),
        /Site prod has moved to server prod at .*\nPrevious location: server prod at /,
      );
      assert.deepEqual(await shared.sitesOfSnapshots(), ["prod", "prod"]);

      await place.restart({ newAddress: true, emptyDisk: true });
      await write(place.url, ["after the loss"]);
      assert.match(await shared.backUp(place), /^prod-\d claims prod$/);
      assert.match(await shared.ends(16, place, "undo ORDERS --yes"), /undo is blocked by a site conflict/);
      await shared.ends(0, place, "site move prod");
      assert.equal(await shared.backUp(place), "prod: created-anew");
      await shared.ends(0, place, "undo ORDERS --yes");
      assert.deepEqual(await read(place.url), [...real, "after the loss"]);
    },
  );

  for (const flags of testedCases([""], "--site prod")) {
    it(`ST-16: if a restart changes the times of creation, ${flags ? "with" : "without"} a name`, async () => {
      await using shared = await SharedRepository.start();
      const place = await shared.place("prod", "2.10");
      const streams = ["ORDERS", ...numbered("JOBS", 9).map((name) => name.replace(" ", ""))];
      await write(place.url, real);
      for (const name of streams.slice(1)) {
        await write(place.url, ["job"], name);
        await place.api(`STREAM.PURGE.${name}`);
      }
      const createdOf = async (): Promise<unknown> =>
        Reflect.get((await place.api("STREAM.INFO.ORDERS")) ?? {}, "created");
      const created = await createdOf();
      for (const _restart of [1, 2]) {
        assert.equal(await shared.backUp(place, flags), "prod");
        await place.restart({ newAddress: true });
        for (const name of streams) await place.api(`STREAM.UPDATE.${name}`, { name, subjects: [name] });
      }
      assert.notEqual(await createdOf(), created);
      await place.api("STREAM.PURGE.ORDERS", { keep: 2 });
      assert.equal(await shared.backUp(place, flags), "prod: messages-lost");
    });
  }

  it("ST-11: if restored servers later lose their last writes", widens, async () => {
    await using shared = await SharedRepository.start();
    const place = await shared.place("n1");
    await write(place.url, real);
    await shared.backUp(place);
    await place.restart({ emptyDisk: true });
    await shared.ends(0, place, "restore latest");
    await write(place.url, ["kept"]);
    const older = `${place.disk}-older`;
    await place.restart({}, () => cp(place.disk, older, { recursive: true }));
    await write(place.url, ["lost"]);
    await shared.backUp(place);
    await place.restart({ emptyDisk: true }, () => cp(older, place.disk, { recursive: true }));
    assert.equal(await shared.backUp(place), "n1: went-back");
  });

  it("ST-10: if two hosts take turns on one disk", widens, async () => {
    await using shared = await SharedRepository.start();
    const place = await shared.place("a");
    for (const name of ["b", "a", "b"]) {
      await write(place.url, [`before ${name}`]);
      assert.equal(await shared.backUp(place), "a");
      await place.restart({ name });
      await shared.backUp(place);
    }
    await place.api("STREAM.PURGE.ORDERS");
    await place.restart({ name: "a" });
    assert.equal(await shared.backUp(place), "a: messages-lost");
  });

  it("ST-16: through each cluster behind a gateway, also after a loss", widens, async () => {
    await using shared = await SharedRepository.start();
    await using clusters = await startGateways();
    const { east, west } = clusters;
    await eventually(() => write(east.url, [], "ORDERS"));
    await write(east.url, real);
    await write(east.url, ["other"], "OTHER");
    assert.equal(await shared.backUp(east), "east");
    await withConnection(east.url, (nc) => jsRequest(nc, "STREAM.DELETE.OTHER"));
    assert.equal(await shared.backUp(west), "east: vanished");
    for (const cluster of [east, west, east]) assert.equal(await shared.backUp(cluster), "east");
  });

  it("ST-10: if its disk moves to a server with another name and address", widens, async () => {
    await using shared = await SharedRepository.start();
    const place = await shared.place("old");
    await write(place.url, real);
    await shared.backUp(place);
    await place.restart({ name: "new", newAddress: true });
    assert.equal(await shared.backUp(place), "old");
    await place.restart({ emptyDisk: true });
    assert.equal(await shared.backUp(place), "old: vanished");
  });

  it("ST-11: if an old disk comes back, and if the right one comes back after an empty one", widens, async () => {
    await using shared = await SharedRepository.start();
    const place = await shared.place("prod");
    const saved = join(shared.directory, "saved");
    await write(place.url, real);
    await shared.backUp(place);
    await place.restart({}, () => cp(place.disk, saved, { recursive: true }));
    await write(place.url, numbered("real", 25, 21));
    await shared.backUp(place);
    const putBack = (): Promise<void> =>
      place.restart({ emptyDisk: true }, () => cp(saved, place.disk, { recursive: true }));
    await putBack();
    assert.equal(await shared.backUp(place), "prod: went-back");
    await place.restart({ emptyDisk: true });
    await write(place.url, numbered("meanwhile", 30));
    assert.equal(await shared.backUp(place), "prod: created-anew");
    await putBack();
    assert.equal(await shared.backUp(place), "prod-2 claims prod");
    assert.match(await shared.ends(0, place, "site move prod"), /Set aside 1 snapshot of \S+ taken from other servers/);
    assert.equal(await shared.backUp(place), "prod");
  });

  it("ST-11: if the backups left out the only stream that is left", widens, async () => {
    await using shared = await SharedRepository.start();
    const place = await shared.place("prod");
    await write(place.url, real);
    await write(place.url, ["scratch"], "TMP");
    await shared.backUp(place, "--exclude TMP");
    await place.api("STREAM.DELETE.ORDERS");
    await place.restart();
    assert.equal(await shared.backUp(place, "--exclude TMP"), "prod: vanished");
  });

  it("ST-12: on new servers, once somebody says that it has moved", async () => {
    await using shared = await SharedRepository.start();
    const old = await shared.place("prod");
    const fresh = await shared.place("rescue");
    await write(old.url, real.slice(0, 10));
    await shared.backUp(old);
    const [early] = (await shared.json<"snapshots">(undefined, "snapshots")).snapshots;
    await write(old.url, real.slice(10));
    await write(old.url, ["forgotten"], "OTHER");
    await shared.backUp(old);
    await shared.ends(0, fresh, `restore ${early?.id}`);
    assert.match(await shared.ends(0, fresh, "backup"), /new site rescue.*relight site move prod -r /s);
    assert.match(await shared.ends(0, fresh, "site move prod"), /Moved site prod to server rescue at /);
    // The restore of an earlier state is no loss, but the stream that it left out is one.
    assert.equal(await shared.backUp(fresh), "prod: vanished");
    await shared.ends(0, fresh, "undo OTHER --yes");
    assert.match(await shared.ends(0, undefined, "ls latest"), /ORDERS +10 /);
    assert.match(await shared.backUp(old), /^new /);
    assert.equal(await shared.backUp(fresh), "prod");
  });

  it("ST-12: after the restore of all accounts under other names, with the system account alone", widens, async () => {
    await using site = await TestSite.start({ accounts: ["SHOP"] });
    const relight = await commandsIn(site);
    await addStream(site, "SHOP/ORDERS", 20);
    await relight(0, "backup", site.flags);
    await site.wipe({ server: () => ({ name: "rescue" }) });
    const merge = ["restore", "latest", "--yes", "--if-exists", "merge", site.flags];
    assert.match((await relight(0, ...merge)).stderr, /\(site rescue\)\. Using the backups of site n1/);
    assert.match(
      (await relight(1, ...merge)).stderr,
      /ORDERS is not allowed: the backups are from site n1.*relight site move n1 /s,
    );
    await relight(0, "site", "move", "n1", "-s", site.url, "--system-creds", site.systemCreds);
    await relight(0, ...merge);
    assert.equal(summaryOf(await relight(0, "backup", "--json", site.flags)).site, "n1");
  });

  it(
    "ST-12: on any servers that somebody gives its name, unless they had other streams at the time",
    widens,
    async () => {
      await using shared = await SharedRepository.start();
      const place = await shared.place("n1");
      const other = await shared.place("n2");
      await write(place.url, real);
      await write(other.url, ["TEST"]);
      assert.equal(await shared.backUp(place), "n1");
      assert.equal(await shared.backUp(place, "--site prod"), "prod");
      assert.match(
        await shared.ends(16, other, "backup --site prod --dry-run"),
        /two sets of servers claim to be site prod/,
      );
      assert.match(await shared.ends(1, place, "backup --site production"), /relight site rename prod production /);
      assert.match(
        await shared.ends(2, other, "site move prod"),
        /wrong servers for site prod\. They had different streams/,
      );
      await using session = await openTestSession(other.url);
      const readOnly = await shared.open().then((whole) => whole.through(readOnlyStore(whole.store)));
      await assert.rejects(
        moveSite({}, readOnly, { name: "prod", to: session, dryRun: false, agree: async () => {} }),
        {
          code: "STORE_DENIED",
        },
      );
      await place.restart({ name: "n3", newAddress: true, emptyDisk: true });
      assert.equal(await shared.backUp(place, "--site prod"), "prod: vanished");
    },
  );

  it("ST-13: snapshots without a site belong to the first one that continues them", async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place();
    const staging = await shared.place();
    await write(prod.url, real);
    await write(staging.url, ["TEST"]);
    await using session = await openTestSession(prod.url);
    await backupToRepository(await shared.open(), session, { tool: "an earlier release" });
    await prod.restart({ newAddress: true });
    assert.equal(await shared.backUp(staging, "--site staging"), "new staging");
    assert.equal(await shared.backUp(prod, "--site prod"), "prod");
    assert.deepEqual(await shared.sitesOfSnapshots(), ["prod", "staging", "prod"]);
  });

  it("ST-13: an earlier release's last snapshot of other servers is no loss", widens, async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("prod");
    const staging = await shared.place("staging");
    await write(prod.url, real);
    await write(staging.url, ["TEST"]);
    for (const { url } of [prod, staging]) {
      await using session = await openTestSession(url);
      await backupToRepository(await shared.open(), session, { tool: "an earlier release" });
    }
    assert.equal(await shared.backUp(prod), "prod-2 claims prod");
    await shared.ends(0, prod, "site move prod");
    assert.equal(await shared.backUp(prod), "prod");
    // Only the operator can tell that the set-aside snapshot is of another site, so the list names it.
    const listed = await shared.ends(0, prod, "undo");
    assert.match(listed, /^Set-aside snapshot .*relight release /s);
    assert.doesNotMatch(listed, /relight undo /);
    assert.equal(await shared.backUp(staging), "new staging");
  });

  it("ST-14: if its notes are damaged or lost", async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("prod");
    const staging = await shared.place("staging");
    await write(prod.url, real);
    await write(staging.url, ["TEST"]);
    for (const place of [prod, staging]) await shared.backUp(place);
    await writeFile(join(shared.address, "site-list/000002-00000001"), "damaged");
    assert.match(await shared.ends(13, undefined, "verify"), /DAMAGED {2}site-list\/000002-00000001/);
    assert.equal(await shared.backUp(staging), "staging");
    await rm(join(shared.address, "site-list"), { recursive: true });
    assert.equal(await shared.backUp(staging), "staging");
    assert.equal(await shared.backUp(prod), "prod");
    assert.deepEqual(await shared.sitesOfSnapshots(), ["prod", "staging", "staging", "staging", "prod"]);
  });

  it("ST-10: through a server that its cluster does not announce, when no stream is left", widens, async () => {
    await using shared = await SharedRepository.start();
    await using cluster = await LocalCluster.start({ version: "2.10", node: () => ({ args: ["--no_advertise"] }) });
    const [first, second] = cluster.servers as [LocalServer, LocalServer];
    await write(first.url, real, "ORDERS", 3);
    await shared.backUp(first);
    await withConnection(first.url, (nc) => jsRequest(nc, "STREAM.DELETE.ORDERS"));
    await eventually(async () => assert.deepEqual(await read(second.url), []));
    await shared.ends(0, second, "undo ORDERS --yes");
    assert.deepEqual(await read(second.url), real);
  });

  it("ST-10: through such a server with all accounts, when none of them has a stream", widens, async () => {
    await using site = await TestSite.start({
      accounts: ["SHOP"],
      size: 3,
      server: () => ({ args: ["--no_advertise"] }),
    });
    const relight = await commandsIn(site);
    const through = (index: number): readonly string[] => [...site.flags, "--server", site.servers[index]?.url ?? ""];
    await addStream(site, "SHOP/ORDERS", 20);
    const { site: name } = summaryOf(await relight(0, "backup", "--json", through(0)));
    await jsRequest(await site.connect("SHOP"), "STREAM.DELETE.ORDERS");
    assert.doesNotMatch((await relight(0, "restore", "latest", "--yes", through(1))).stderr, /Using the backups of/);
    assert.equal(summaryOf(await relight(0, "backup", "--json", through(2))).site, name);
  });

  it(
    "ST-10: through each server of a cluster and a replaced one, beside a cluster with the same names",
    widens,
    async () => {
      await using shared = await SharedRepository.start();
      await using started = new AsyncDisposableStack();
      const start = async (): Promise<LocalCluster> => started.use(await LocalCluster.start({ version: "2.15" }));
      const [cluster, twin] = await Promise.all([start(), start()]);
      await Promise.all([cluster.ready(), twin.ready()]);
      await write(cluster.url, real, "ORDERS", 3);
      const site = await shared.backUp(cluster.servers[0]);
      await shared.ends(0, twin.servers[1], "restore latest");
      await write(twin.url, ["TEST"]);
      await write(cluster.url, ["real 21"]);
      assert.equal(await shared.backUp(cluster.servers[1]), site);
      assert.equal(await shared.backUp(twin.servers[1]), `${site}-2 claims ${site}`);
      await shared.ends(0, cluster.servers[2], `site move ${site}`);
      for (const server of cluster.servers) assert.equal(await shared.backUp(server), site);
      assert.equal(await shared.backUp(twin.servers[2]), `${site}-2`);
      const added = await cluster.add();
      await cluster.ready();
      await cluster.servers[0]?.kill();
      await eventually(async () => assert.deepEqual(await read(added.url), [...real, "real 21"]));
      assert.match(await shared.backUp(added), new RegExp(`^${site}(?:: failed)?$`));
      assert.deepEqual(await shared.stored(site), [...real, "real 21"]);
      assert.deepEqual(await shared.stored(`${site}-2`), [...real, "TEST"]);
    },
  );
});
