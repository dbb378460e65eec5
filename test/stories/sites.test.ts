import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { identifySite } from "../../src/backup/site/identify-site.ts";
import { openRepository } from "../../src/library/index.ts";
import { Repository } from "../../src/repository/repository.ts";
import { pickSite } from "../../src/repository/sites/pick-sites.ts";
import { writeSite } from "../../src/repository/sites/site-list.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { changedStore } from "../../src/repository/store/guarded-store.ts";
import type { ErrorDocument, RestorePlanDocument } from "../../src/web/server/api.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { PageClient } from "../support/page-client.ts";
import { pasteIntoShell, runRelight } from "../support/relight-process.ts";
import { numbered, type Place, read, SharedRepository, write } from "../support/sites.ts";
import { widens } from "../support/tested-versions.ts";

const real = numbered("real", 20);
const test = numbered("TEST", 5);

/** Both have a stream ORDERS, and each has one backup. */
async function twoSites(shared: SharedRepository): Promise<Record<"prod" | "staging", Place>> {
  const prod = await shared.place("prod");
  const staging = await shared.place("staging");
  await write(prod.url, real);
  await write(staging.url, test);
  assert.equal(await shared.backUp(prod), "prod");
  assert.match(await shared.ends(0, staging, "backup"), /First backup of new site staging \(server staging at/);
  return { prod, staging };
}

describe("two sites in one repository", () => {
  it("ST-1: a backup of one is never the loss, the successor or the latest of the other", async () => {
    await using shared = await SharedRepository.start();
    const { prod, staging } = await twoSites(shared);
    assert.equal(await shared.backUp(prod), "prod");
    assert.equal(await shared.backUp(staging), "staging");
    assert.deepEqual(await shared.sitesOfSnapshots(), ["prod", "staging", "prod", "staging"]);
    assert.match(await shared.ends(0, prod, "undo"), /No loss is recorded/);

    await prod.api("STREAM.DELETE.ORDERS");
    assert.equal(await shared.backUp(prod), "prod: vanished");
    assert.equal(await shared.backUp(staging), "staging");
    const { unreleased_losses: losses } = await shared.json<"snapshots">(undefined, "snapshots");
    assert.deepEqual(
      losses.map(({ site }) => site),
      ["prod"],
    );
    assert.match(await shared.ends(0, undefined, "snapshots"), /relight undo \S+ --site prod /);
    assert.match(
      await shared.ends(0, prod, "undo ORDERS --yes"),
      /Connected to server prod at .* \(site prod\)\. Using the backups of this site/,
    );
    assert.deepEqual(await read(prod.url), real);
  });

  it("ST-2: a command that needs one site asks for its name, unless something tells", async () => {
    await using shared = await SharedRepository.start();
    const { staging } = await twoSites(shared);
    const third = await shared.place();
    assert.match(
      await shared.ends(2, third, "restore latest"),
      /does not match any site in the repository \(prod and staging\).*\n.*Select a site, for example with --site/s,
    );
    assert.match(await shared.ends(2, undefined, "ls latest"), /multiple sites: prod and staging/);
    assert.match(
      await shared.ends(2, undefined, "ls latest --site prd"),
      /site "prd" not found in the repository \(available: prod, staging\)/,
    );
    assert.match(
      await shared.ends(0, undefined, "show latest"),
      /Site prod\n.*ORDERS +20 .*Site staging\n.*ORDERS +5 /s,
    );
    assert.match(await shared.ends(0, staging, "ls latest"), /ORDERS +5 /);
    const [, second] = (await shared.json<"snapshots">(undefined, "snapshots")).snapshots;
    assert.match(await shared.ends(0, undefined, `ls ${second?.id}`), /ORDERS +5 /);

    const restored = await shared.json<"restore">(third, "restore latest --site staging");
    assert.deepEqual(restored.sites, { from: "staging", to: "site-3" });
    assert.deepEqual(await read(third.url), test);
    // Servers without a backup of their own are no site to choose from.
    assert.match(await shared.ends(2, undefined, "ls latest"), /multiple sites: prod and staging\n/);
  });

  it("ST-2: servers that only got restores, or were backed up while empty, make no restore ask", widens, async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("prod");
    const fresh = await shared.place("fresh");
    await write(prod.url, real);
    await shared.backUp(prod);
    assert.equal(await shared.backUp(fresh), "new fresh");
    assert.match(await shared.ends(0, fresh, "restore latest"), /\(site fresh\)\. Using the backups of site prod/);
    const repository = await shared.open();
    for (let number = 3; number < 25; number++) {
      const stays = [{ since: "", servers: [{ id: `test ${number}`, addresses: [] }] }];
      await writeSite(repository, { number, id: String(number), name: `site-${number}`, version: 0, stays });
    }
    await shared.ends(0, await shared.place(), "restore latest");
    const { sites } = await shared.json<"site ls">(undefined, "site ls");
    assert.deepEqual(
      sites.slice(0, 3).map(({ name }) => name),
      ["prod", "fresh", "site-9"],
    );
  });

  it("ST-27: a restore onto the host of an old rehearsal warns of production's newer backups", async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("prod");
    const lab = await shared.place("lab");
    await write(prod.url, real.slice(0, 5));
    await shared.backUp(prod);
    await shared.ends(0, lab, "restore latest");
    assert.equal(await shared.backUp(lab), "new lab");
    await write(prod.url, real.slice(5));
    await shared.backUp(prod);
    await lab.restart({ emptyDisk: true });
    const newer = /using site lab \(last backup .*\. Site prod has a newer backup/;
    const paste = async (printed: string, more = ""): Promise<string> => {
      const [, command] = /^ {2}To .*?: (relight .*)$/m.exec(printed) ?? assert.fail(printed);
      const { code, stdout, stderr } = await pasteIntoShell(shared.directory, `${command} ${more}`, {});
      assert.equal(code, 0, stdout + stderr);
      assert.doesNotMatch(stderr, /newer backup/);
      return stdout;
    };

    for (const words of ["restore latest ORDERS --dry-run", "undo ORDERS --dry-run"])
      assert.match(await paste(await shared.ends(0, lab, words)), /will be created: 20 messages/);
    const plan = await shared.json<"restore">(lab, "restore latest --dry-run");
    assert.deepEqual([plan.sites?.from, plan.newer_sites?.map(({ site }) => site)], ["lab", ["prod"]]);
    assert.doesNotMatch(await shared.ends(0, lab, "restore latest --site lab --dry-run"), /newer backup/);
    assert.doesNotMatch(await shared.ends(0, prod, "restore latest --as COPY ORDERS --dry-run"), /newer backup/);

    // The snapshot of the empty host is the newest, but has nothing newer to restore.
    await shared.backUp(lab);
    const restored = await shared.ends(0, lab, "restore latest ORDERS");
    assert.match(restored, newer);
    await paste(restored, `${/, add (--.*)\.$/m.exec(restored)?.[1]} --yes`);
    assert.deepEqual(await read(lab.url), real);

    const warnings: string[] = [];
    const options = { streams: ["ORDERS"], as: "COPY", onWarning: ({ text }: { text: string }) => warnings.push(text) };
    await (await openRepository(shared.address)).restore({ server: lab.url, context: false }, options);
    assert.match(warnings.join("\n"), /Site prod has a newer backup.*\{ site: "prod" \}/);
  });

  it("ST-3: an undo, a merge or a replacement across sites needs both names", async () => {
    await using shared = await SharedRepository.start();
    const { prod, staging } = await twoSites(shared);
    const changes = ["undo ORDERS", "restore latest --if-exists merge", "restore latest --if-exists replace"];
    for (const change of [
      ...changes,
      "restore latest --if-exists merge --dry-run",
      "restore latest --if-exists merge --shard 0/1",
    ]) {
      assert.match(await shared.ends(1, prod, `${change} --yes --site staging`), /pass --site staging --to-site prod/);
    }
    const [, ofStaging] = (await shared.json<"snapshots">(undefined, "snapshots")).snapshots;
    await shared.ends(1, prod, `restore ${ofStaging?.id} --if-exists merge --yes`);
    // The second name has to be true.
    assert.match(
      await shared.ends(1, prod, "restore latest --if-exists merge --yes --site staging --to-site staging"),
      /does not match site staging: the servers belong to site prod/,
    );
    assert.match(
      await shared.ends(1, staging, "backup --site prod"),
      /does not match site prod: the servers belong to site staging/,
    );
    assert.deepEqual(await read(prod.url), real);

    const replace = "restore latest --if-exists replace --safety-snapshot --site prod --to-site staging";
    assert.match(await shared.ends(0, staging, replace), /\(site staging\)\. Using the backups of site prod/);
    assert.deepEqual(await read(staging.url), real);
    assert.deepEqual(await shared.sitesOfSnapshots(), ["prod", "staging", "staging"]);
    await staging.restart();
    assert.equal(await shared.backUp(staging), "staging");
    assert.equal(await shared.backUp(prod), "prod");

    await write(prod.url, ["real 21"]);
    await shared.backUp(prod);
    await write(staging.url, ["TEST 6"]);
    await shared.ends(0, staging, "restore latest --if-exists merge --yes --site prod --to-site staging");
    assert.deepEqual(await read(staging.url), [...real, "real 21", "TEST 6"]);
    assert.equal(await shared.backUp(staging), "staging");
    assert.deepEqual(await shared.stored("prod"), [...real, "real 21"]);
  });

  it("ST-4: each is thinned out, verified and copied by itself", async () => {
    await using shared = await SharedRepository.start();
    const { prod, staging } = await twoSites(shared);
    for (const [place, text] of [
      [prod, "real 21"],
      [staging, "TEST 6"],
      [staging, "TEST 7"],
    ] as const) {
      await write(place.url, [text]);
      await shared.backUp(place);
    }
    await shared.ends(0, undefined, "forget --keep-last 2 --site staging");
    assert.deepEqual(await shared.sitesOfSnapshots(), ["prod", "prod", "staging", "staging"]);
    await shared.ends(0, undefined, "forget --keep-last 1");
    assert.deepEqual(await shared.sitesOfSnapshots(), ["prod", "staging"]);
    await shared.ends(0, undefined, "prune --grace 0s");
    assert.ok((await shared.json<"prune">(undefined, "prune --grace 0s")).deleted.packs >= 4);
    assert.equal((await shared.json<"verify">(undefined, "verify --read-data")).messages, 28);

    const copy = join(shared.directory, "copy");
    await Repository.init(new DiskStore(copy), undefined);
    await shared.ends(0, undefined, `copy --site staging --to ${copy}`);
    assert.match(await shared.ends(0, undefined, `copy --to ${copy}`), /Copied 1 snapshot .*\(1 already present\)/);
    await prod.restart({ emptyDisk: true });
    assert.equal((await runRelight(shared.directory, ["restore", "latest", "-r", copy, "-s", prod.url])).code, 0);
    assert.deepEqual(await read(prod.url), [...real, "real 21"]);

    const store = new DiskStore(shared.address);
    for (const { name } of await store.list("site-2/packs/")) await store.delete(name);
    assert.match(await shared.ends(13, undefined, "verify"), /DAMAGED {2}site-2\/packs\//);
    await shared.ends(0, undefined, "verify --site prod");
  });

  it("ST-5: a site can be renamed and removed, and the other one stays", async () => {
    await using shared = await SharedRepository.start();
    const { prod, staging } = await twoSites(shared);
    await shared.ends(2, undefined, "site rename staging prod");
    await shared.ends(0, undefined, "site rename staging test");
    assert.match(await shared.ends(0, undefined, "site ls"), /prod .* server prod at .*\ntest .* server staging at /);
    assert.match(
      await shared.ends(2, undefined, "site remove test"),
      /All backups of site test will be permanently deleted/,
    );
    await shared.ends(0, undefined, "site remove test --yes");
    assert.deepEqual(await readdir(join(shared.address, "site-2", "packs")), []);
    assert.match(await shared.ends(2, undefined, "site remove prod --yes"), /only site with backups/);
    assert.match(await shared.ends(0, undefined, "ls latest"), /ORDERS +20 /);
    assert.equal(await shared.backUp(staging), "new staging");
    await shared.ends(0, undefined, "site remove prod --yes");
    assert.deepEqual(await shared.stored("staging"), test);
    assert.equal(await shared.backUp(prod), "new prod");
  });

  it("ST-9: the page, the library and a recovery keep them apart", async () => {
    await using shared = await SharedRepository.start();
    const { prod, staging } = await twoSites(shared);
    const whole = await shared.open();
    const ofProd = whole.ofSite(await pickSite(whole, { site: "prod" }));
    await using page = await PageClient.open(ofProd, { openAccount: () => openTestSession(staging.url) }, ["restore"]);
    const request = { account: "$G", stream: "ORDERS", at: null };
    const refused = await page.post<ErrorDocument>("/api/restore/plan", { ...request, replace: true }, 409);
    assert.equal(refused.code, "SITE_MISMATCH");
    const copy = await page.post<RestorePlanDocument>("/api/restore/plan", { ...request, as: "COPY" });
    assert.match(copy.steps[0] ?? "", /[Rr]estore 20 messages/);
    assert.match(copy.command, / --site prod /);

    const library = await openRepository(shared.address);
    const [ofProdServer, ofStaging] = [prod, staging].map(({ url }) => ({ server: url, context: false as const }));
    assert.equal((await library.backup(ofStaging ?? {})).site, "staging");
    await assert.rejects(library.streams(), { code: "SITE_UNCLEAR" });
    await library.restore(ofProdServer ?? {}, { as: "COPY" });
    assert.deepEqual(await read(prod.url, "COPY"), real);
    await assert.rejects((await openRepository(shared.address, { site: "prod" })).backup(ofStaging ?? {}), {
      code: "SITE_MISMATCH",
    });

    assert.match(
      await shared.ends(1, await shared.place("third"), "cluster plan"),
      /contains backups of prod and staging, but not of server third .*\n.*run: relight site move prod /,
    );
  });

  it("ST-6: sites that begin at the same moment get a place each, and shards of one site the same", async () => {
    await using shared = await SharedRepository.start();
    const eu = await shared.place("eu");
    const us = await shared.place("us");
    await write(eu.url, real);
    await write(us.url, test);
    await Promise.all([eu, us].flatMap((place) => [0, 1].map((index) => shared.backUp(place, `--shard ${index}/2`))));
    assert.deepEqual((await shared.sitesOfSnapshots()).toSorted(), ["eu", "eu", "us", "us"]);
    assert.deepEqual([await shared.stored("eu"), await shared.stored("us")], [real, test]);

    // A slow shard has read the list before a quick one made its site, and its first snapshot.
    const asia = await shared.place("asia");
    await using session = await openTestSession(asia.url);
    const store = new DiskStore(shared.address);
    let quick: Promise<string> | undefined;
    const slow = changedStore(store, {
      list: async (prefix, after) => {
        const listed = await store.list(prefix, after);
        quick ??= shared.backUp(asia);
        await quick;
        return listed;
      },
    });
    const { site } = await identifySite({}, (await shared.open()).through(slow), session);
    assert.deepEqual([await quick, site.number], ["new asia", 3]);
  });
});
