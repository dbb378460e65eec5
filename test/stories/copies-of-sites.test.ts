import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { read, SharedRepository, write } from "../support/sites.ts";
import { switchedAddress } from "../support/switched-address.ts";
import { widens } from "../support/tested-versions.ts";
import { failOver, later, named, real } from "../support/two-sites/fail-over.ts";
import { contentOf } from "../support/two-sites/stored-snapshots.ts";

describe("a copy of a site", () => {
  it("names the other sites that the agent's file leaves out, and the holds, which stay in the source", async () => {
    await using local = await SharedRepository.start();
    await using offsite = await SharedRepository.start();
    const east = await local.place("east");
    const west = await local.place("west");
    await Promise.all([write(east.url, real), write(west.url, later)]);
    await local.backUp(east, named);
    await local.backUp(west, "--site staging");
    await local.ends(0, undefined, "hold latest --site prod");
    const file = join(local.directory, "relight.yaml");
    await writeFile(file, `server: ${east.url}\nrepository: ${local.address}\n`);
    const copy = `copy --to ${offsite.address}`;
    const said = await local.ends(0, undefined, `${copy} --agent-config ${file}`);
    assert.match(said, /rerun the command with --site staging/);
    assert.doesNotMatch(await local.ends(0, undefined, `${copy} --site staging`), /relight hold|holds|rerun/);
    assert.deepEqual(await offsite.stored("staging"), later);
    await offsite.ends(0, undefined, "release latest --site prod");
  });

  it("ST-17: an old host cannot copy over a site that has moved on in the target", async () => {
    await using local = await SharedRepository.start();
    await using offsite = await SharedRepository.start();
    const east = await local.place("east");
    const west = await local.place("west");
    await write(east.url, real);
    await local.backUp(east, named);
    await local.ends(0, undefined, `copy --to ${offsite.address}`);
    await offsite.ends(0, west, "restore latest");
    await offsite.ends(0, west, "site move prod");
    await write(west.url, ["west"]);
    await offsite.backUp(west, named);
    await east.restart({ newAddress: true });
    await write(east.url, ["east"]);
    await local.backUp(east, named);
    assert.match(await local.ends(1, undefined, `copy --to ${offsite.address}`), /has moved to server west/);
    assert.deepEqual(await offsite.stored("prod"), [...real, "west"]);

    await using fresh = await SharedRepository.start();
    await fresh.backUp(west, named);
    assert.match(await fresh.ends(0, undefined, `copy --to ${offsite.address}`), /Restore them with --site prod-\d/);
  });

  it("ST-17: a backup that reaches the copy after a failover from there shows a loss", widens, async () => {
    await using local = await SharedRepository.start();
    await using offsite = await SharedRepository.start();
    const east = await local.place("east");
    const west = await local.place("west");
    await write(east.url, real);
    await local.backUp(east, named);
    await local.ends(0, undefined, `copy --to ${offsite.address}`);
    await write(east.url, later);
    await local.backUp(east, named);
    await offsite.ends(0, west, "restore latest");
    await write(west.url, ["west"]);
    await local.ends(0, undefined, `copy --to ${offsite.address}`);
    await offsite.ends(16, west, `backup ${named}`);
    await offsite.ends(0, west, "undo ORDERS --yes");
    assert.deepEqual((await read(west.url)).toSorted(), [...real, ...later, "west"].sort());
  });

  it("ST-17: the safety snapshot of a replacement by `latest` is no missed backup", widens, async () => {
    await using local = await SharedRepository.start();
    await using offsite = await SharedRepository.start();
    const prod = await local.place("east");
    await write(prod.url, real);
    await local.backUp(prod, named);
    await write(prod.url, later);
    await local.ends(0, prod, "restore latest --if-exists replace --yes");
    await local.ends(0, undefined, `copy --to ${offsite.address}`);
    await write(prod.url, ["next"]);
    await local.ends(0, prod, `backup ${named}`);
    await local.ends(0, undefined, `copy --to ${offsite.address}`);
  });

  it("ST-17: a copy back does not hide the backups that a failover has missed", async () => {
    await using local = await SharedRepository.start();
    await using offsite = await SharedRepository.start();
    const east = await local.place("east");
    const west = await local.place("west");
    await write(east.url, real);
    await local.backUp(east, named);
    await local.ends(0, undefined, `copy --to ${offsite.address}`);
    await write(east.url, later);
    await local.backUp(east, named);
    await offsite.ends(0, west, "restore latest");
    await write(west.url, ["west"]);
    await offsite.backUp(west, named);
    assert.match(
      await offsite.ends(1, undefined, `copy --to ${local.address}`),
      /would hide those backups.*relight backup/s,
    );
    assert.match(await local.ends(16, west, `backup ${named}`), /two sets of servers claim to be site prod/);
    await local.ends(0, west, "site move prod --yes");
    await local.ends(16, west, `backup ${named}`);
    await offsite.ends(0, undefined, `copy --to ${local.address}`);
    await local.ends(0, west, "undo ORDERS --yes");
    assert.deepEqual((await read(west.url)).toSorted(), [...real, ...later, "west"].sort());
  });

  it("ST-17: an old host cannot copy over a replacement that has its address, and needed no move", async () => {
    await using local = await SharedRepository.start();
    await using offsite = await SharedRepository.start();
    const east = await local.place("n1");
    const west = await local.place("n1");
    let behind = east;
    await using service = await switchedAddress(() => behind.url);
    await write(east.url, real);
    await local.backUp(service, named);
    await local.ends(0, undefined, `copy --to ${offsite.address}`);
    behind = west;
    await offsite.ends(0, service, "restore latest");
    await write(west.url, ["west"]);
    await offsite.backUp(service, named);
    behind = east;
    await local.backUp(service, named);
    await local.ends(1, undefined, `copy --to ${offsite.address}`);
    assert.deepEqual(await offsite.stored("prod"), [...real, "west"]);
  });

  it("ST-17: an old host cannot copy over a replacement that began empty at its address", async () => {
    await using local = await SharedRepository.start();
    await using offsite = await SharedRepository.start();
    const east = await local.place("east");
    const west = await local.place("west");
    let behind = east;
    await using service = await switchedAddress(() => behind.url);
    await write(east.url, real);
    await local.backUp(service, named);
    await local.ends(0, undefined, `copy --to ${offsite.address}`);
    behind = west;
    await write(west.url, later);
    await offsite.backUp(service, named);
    await east.restart();
    behind = east;
    await local.backUp(service, named);
    assert.match(await local.ends(1, undefined, `copy --to ${offsite.address}`), /has moved to server west/);
  });

  it(
    "ST-17: a move in the source sets nothing aside that other servers have stored in the target",
    widens,
    async () => {
      await using shared = await SharedRepository.start();
      await using offsite = await SharedRepository.start();
      const { east } = await failOver(shared);
      await shared.ends(0, undefined, `copy --to ${offsite.address}`);
      const spare = await shared.place("spare");
      await offsite.ends(0, spare, "restore latest");
      await offsite.ends(0, spare, "site move prod --yes");
      await offsite.backUp(spare, named);
      await shared.backUp(east, named);
      await shared.ends(0, undefined, "site move prod --to east");
      assert.match((await shared.run(undefined, `copy --to ${offsite.address}`)).stderr, /has moved to server spare/);
      assert.doesNotMatch(await offsite.ends(0, undefined, "snapshots"), /set aside/);
    },
  );

  it("ST-17: a copy back from before an answer does not ask again", widens, async () => {
    await using shared = await SharedRepository.start();
    await using offsite = await SharedRepository.start();
    const { east, west } = await failOver(shared);
    await shared.backUp(east, named);
    await shared.run(undefined, `copy --to ${offsite.address}`);
    await shared.ends(0, undefined, "site keep prod");
    await offsite.run(undefined, `copy --to ${shared.address}`);
    assert.equal(await shared.backUp(west, named), "prod");
  });

  it("ST-17: a snapshot that is fetched back from a copy takes no name along", widens, async () => {
    await using shared = await SharedRepository.start();
    await using offsite = await SharedRepository.start();
    const place = await shared.place("n1");
    await write(place.url, real);
    await shared.backUp(place, "--site main");
    await shared.ends(0, undefined, `copy --to ${offsite.address}`);
    await shared.ends(0, undefined, "site rename main prod");
    const [snapshot] = (await offsite.json<"snapshots">(undefined, "snapshots")).snapshots;
    await offsite.ends(0, undefined, `copy ${snapshot?.id} --to ${shared.address}`);
    assert.equal(await shared.backUp(place, named), "prod");
  });

  it("ST-17: a copy goes by the ids of sites, also if their names are swapped or used again", async () => {
    await using shared = await SharedRepository.start();
    const one = await shared.place("n1");
    const other = await shared.place("n1");
    const copy = join(shared.directory, "copy");
    await Repository.init(new DiskStore(copy), undefined);
    await write(one.url, real);
    await write(other.url, ["TEST"]);
    await shared.backUp(one, named);
    await shared.backUp(other, "--site staging");
    const copied = async (site: string): Promise<unknown> => {
      await shared.ends(0, undefined, `copy --to ${copy} --site ${site}`);
      return (await contentOf(copy, "latest", site)).ORDERS;
    };
    assert.deepEqual([await copied("prod"), await copied("staging")], [real, ["TEST"]]);
    for (const names of ["prod old", "staging prod", "old staging"])
      await shared.ends(0, undefined, `site rename ${names}`);
    assert.deepEqual([await copied("prod"), await copied("staging")], [["TEST"], real]);
    await shared.ends(0, undefined, "site remove prod --yes");
    await write(other.url, ["TEST 2"]);
    await shared.backUp(other, named);
    assert.deepEqual(await copied("prod"), ["TEST", "TEST 2"]);
  });
});
