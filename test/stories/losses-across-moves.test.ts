import assert from "node:assert/strict";
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { identifySite } from "../../src/backup/site/identify-site.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { changedStore } from "../../src/repository/store/guarded-store.ts";
import { eventually } from "../support/eventually.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { startRelight } from "../support/relight-process.ts";
import { numbered, type Place, read, SharedRepository, write } from "../support/sites.ts";
import { switchedAddress } from "../support/switched-address.ts";
import { widens } from "../support/tested-versions.ts";
import { failOver, idsOf, later, named, real } from "../support/two-sites/fail-over.ts";

const jobs = numbered("job", 12);

/** West has production's messages, and was backed up as a site of its own with one more stream. */
async function startStandby(shared: SharedRepository): Promise<Place> {
  const east = await shared.place("east");
  const west = await shared.place("west");
  await write(east.url, real);
  await shared.backUp(east, named);
  await shared.ends(0, west, "restore latest");
  await write(west.url, jobs, "JOBS");
  assert.equal(await shared.backUp(west), "new west");
  return west;
}

/** Runs the command of production's warning that begins with `verb`. */
async function followWarning(shared: SharedRepository, at: Place, verb: string): Promise<void> {
  const printed = await shared.ends(3, undefined, `status ${named}`);
  assert.match(printed, /JOBS may lack acknowledged messages that were backed up in site west/);
  const command = new RegExp(`relight (${verb} .*?) (?:-r|--repository) `).exec(printed)?.[1]?.replaceAll("'", "");
  assert.ok(command, printed);
  await shared.ends(0, at, verb === "restore" ? `${command} --yes` : command);
}

describe("losses around a move of a site", () => {
  it("ST-37: a message that only the ended site has backed up is missed, and the status waits for that", async () => {
    await using shared = await SharedRepository.start();
    const west = await startStandby(shared);
    await west.api("STREAM.PURGE.JOBS");
    await shared.ends(0, undefined, "site move prod --to west --yes");
    assert.match(await shared.ends(3, undefined, `status ${named}`), /not been backed up since the site moved/);
    assert.equal(await shared.backUp(west, named), "prod");
    await followWarning(shared, west, "restore");
    assert.deepEqual(await read(west.url, "JOBS"), jobs);
    await shared.ends(0, undefined, `status ${named}`);
  });

  const accidents: Record<string, (shared: SharedRepository, west: Place) => Promise<unknown>> = {
    "a deleted stream": (_, west) => west.api("STREAM.DELETE.JOBS"),
    "a loss that the ended site has found": async (shared, west) => {
      await west.api("STREAM.PURGE.JOBS");
      await shared.ends(16, west, "backup");
    },
    "a rollback that new messages have overtaken": async (shared, west) => {
      const saved = join(shared.directory, "saved");
      await west.restart({}, () => cp(west.disk, saved, { recursive: true }));
      await write(west.url, numbered("lost", 5), "JOBS");
      await shared.backUp(west);
      await west.restart({ emptyDisk: true }, () => cp(saved, west.disk, { recursive: true }));
      await write(west.url, numbered("new", 9), "JOBS");
    },
  };
  for (const [title, strike] of Object.entries(accidents)) {
    it(`ST-37: so is ${title}, until it is released`, widens, async () => {
      await using shared = await SharedRepository.start();
      const west = await startStandby(shared);
      await strike(shared, west);
      await shared.ends(0, west, "site move prod --yes");
      for (const _run of [1, 2]) assert.equal(await shared.backUp(west, named), "prod");
      await followWarning(shared, west, "release");
      await shared.ends(0, undefined, `status ${named}`);
    });
  }

  it("ST-37: servers that have all the ended site's messages are healthy after one backup", widens, async () => {
    await using shared = await SharedRepository.start();
    const west = await startStandby(shared);
    await west.restart();
    await write(west.url, later, "JOBS");
    await shared.ends(0, west, "site move prod --yes");
    await shared.backUp(west, named);
    await shared.ends(0, undefined, "status");
  });

  it("ST-38: a server that restarts while it is being identified makes no claim", async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("n1");
    await write(prod.url, real);
    await shared.backUp(prod);
    await using session = await openTestSession(prod.url);
    const disk = new DiskStore(shared.address);
    let restart: Promise<unknown> | undefined;
    const slowStore = changedStore(disk, {
      list: async (...request) => {
        restart ??= prod.restart().then(() => shared.backUp(prod));
        await restart;
        return await disk.list(...request);
      },
    });
    const { site } = await identifySite({}, (await shared.open()).through(slowStore), session, { purpose: "agent" });
    assert.deepEqual([site.name, site.question], ["n1", undefined]);
  });

  it("ST-38: servers that a site has left are a question if its address still leads to them", widens, async () => {
    await using shared = await SharedRepository.start();
    const first = await shared.place("n1");
    const second = await shared.place("n1");
    let behind = first;
    await using service = await switchedAddress(() => behind.url);
    await write(first.url, real);
    await write(second.url, later);
    await shared.backUp(service);
    behind = second;
    assert.match(await shared.ends(16, service, "backup --dry-run"), /not recorded yet.*: relight backup/);
    assert.equal(await shared.backUp(service), "n1-2 claims n1");
    await shared.ends(0, undefined, "site move n1 --to n1-2");
    behind = first;
    assert.equal(await shared.backUp(service), "n1-3 claims n1");
    await shared.ends(0, undefined, "site move n1 --to n1-3");
    assert.equal(await shared.backUp(service), "n1");
  });

  it("ST-39: a move asks before it sets aside messages that only a continuous backup has", async () => {
    await using shared = await SharedRepository.start();
    const { east, west } = await failOver(shared);
    const flags = ["--follow", "--site", "prod", "-r", shared.address, "-s", west.url];
    const follower = startRelight(shared.directory, ["backup", ...flags]);
    try {
      await eventually(async () => assert.equal((await idsOf(shared)).length, 3));
      await write(west.url, ["last"]);
      await eventually(async () => assert.ok((await shared.stored("prod")).includes("last")));
    } finally {
      follower.child.kill("SIGKILL");
      await follower.ended;
    }
    assert.equal(await shared.backUp(east, named), "east claims prod");
    const move = "site move prod --to east";
    assert.match(await shared.ends(2, undefined, move), /continuous backup of \S*ORDERS has messages that are in no/);
    await shared.ends(0, east, "restore latest --if-exists merge --site prod --to-site east --yes");
    await shared.ends(0, undefined, move);
    assert.deepEqual(await read(east.url), [...real, ...later, "last"]);
  });
});
