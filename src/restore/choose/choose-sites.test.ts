import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hoursAgo } from "../../../test/support/plain-catalogue.ts";
import {
  emptyRepository,
  failingWith,
  fakeAccountSession,
  recordSite,
  writeEmptyBackups,
} from "../../../test/support/restore-targets.ts";
import type { KnownSite, Question } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { readSites } from "../../repository/sites/site-list.ts";
import { chooseSites, isGuarded, type Route, refuseAcrossSites, type SitesRequest } from "./choose-sites.ts";

/** `age`: of the site's only snapshot, in hours. Without it, the site has none. */
type SiteSketch = Partial<KnownSite> & { readonly age?: number; readonly isEmpty?: true };

async function repositoryWith(sites: Readonly<Record<string, SiteSketch>>): Promise<Repository> {
  const whole = await emptyRepository();
  for (const [index, [name, { age, isEmpty, ...fields }]] of Object.entries(sites).entries()) {
    const site = await recordSite(whole, index + 1, name, fields);
    if (age) await writeEmptyBackups(whole.ofSite(site), isEmpty ? {} : { "APP/S": {} }, age);
  }
  return whole;
}

async function routeTo(server: string, whole: Repository, request: SitesRequest = {}): Promise<Route> {
  const { repository, route } = await chooseSites({}, whole, fakeAccountSession({ server }), request);
  assert.ok(route);
  assert.deepEqual([repository.site?.name, repository.target.site?.name], [route.from, route.to]);
  return route;
}

async function firstSiteSnapshot(whole: Repository): Promise<string | undefined> {
  const [site] = await readSites(whole);
  return (await whole.ofSite(site as KnownSite).snapshots())[0]?.id;
}

const claimToProd = (fields: Partial<Question> = {}): Question => ({
  kind: "claim",
  site: "prod",
  since: hoursAgo(5),
  ...fields,
});
const liveStreams = async () => ["S"];

describe("the site that a restore reads", () => {
  it("is undefined in an empty repository", async () => {
    assert.equal((await chooseSites({}, await emptyRepository(), fakeAccountSession(), {})).route, undefined);
  });

  it("is that of the servers, with a warning about newer ones", async () => {
    const whole = await repositoryWith({ prod: { age: 2 }, lab: { age: 3 }, edge: { age: 1 }, twin: { age: 3 } });
    const route = await routeTo("lab", whole);
    assert.partialDeepStrictEqual(route, { from: "lab", isAcross: false, isOnlySite: false, mayBeMove: false });
    assert.deepEqual(route.others, ["prod", "edge", "twin"]);
    assert.deepEqual(route.newerSites, [
      { site: "edge", lastBackup: hoursAgo(1), chosenBackup: hoursAgo(3) },
      { site: "prod", lastBackup: hoursAgo(2), chosenBackup: hoursAgo(3) },
    ]);
    assert.equal(isGuarded(route), false);
    assert.equal((await routeTo("prod", await repositoryWith({ prod: { age: 1 } }))).isOnlySite, true);
  });

  it("can be chosen by name, number or snapshot ID", async () => {
    const whole = await repositoryWith({ prod: { age: 2 }, lab: { age: 1 } });
    for (const request of [{ site: "prod" }, { from: { number: 1 } }, { snapshot: await firstSiteSnapshot(whole) }]) {
      const { from, isAcross, newerSites } = await routeTo("lab", whole, request);
      assert.deepEqual([from, isAcross, newerSites], ["prod", true, []]);
    }
  });

  it("is never guessed among several, nor on the servers of a dormant site", async () => {
    const whole = await repositoryWith({ prod: { age: 1 }, lab: { age: 1 }, spare: {} });
    await assert.rejects(routeTo("spare", whole), { code: "SITE_UNCLEAR" });
    const withDormant = await repositoryWith({ prod: { age: 1 }, lab: { age: 1, isDormant: true } });
    await assert.rejects(routeTo("lab", withDormant), { code: "SITE_UNCLEAR" });
  });

  it("is not an empty, dormant, ended or claiming site", async () => {
    const unused: SiteSketch[] = [
      { isEmpty: true },
      { isDormant: true },
      { ended: "moved-in" },
      { question: claimToProd() },
    ];
    for (const fields of unused) {
      const whole = await repositoryWith({ lab: { age: 1, ...fields }, prod: { age: 2 }, spare: {} });
      assert.equal((await routeTo("spare", whole)).from, "prod", JSON.stringify(fields));
    }
  });

  it("needs a snapshot ID if two sets of servers have run side by side", async () => {
    const whole = await repositoryWith({
      prod: { age: 1 },
      old: { age: 2, question: claimToProd({ hasRunAllAlong: true }) },
    });
    await assert.rejects(routeTo("prod", whole, { snapshot: "latest" }), { code: "SITE_UNDECIDED" });
    assert.equal((await routeTo("prod", whole, { snapshot: await firstSiteSnapshot(whole) })).from, "prod");
    assert.equal((await routeTo("old", whole, { site: "old" })).from, "old");
  });

  it("points out a newer snapshot of the site that it has replaced", async () => {
    for (const [age, newer] of [
      [1, "spare"],
      [2, undefined],
      [3, undefined],
    ] as const) {
      const whole = await repositoryWith({ prod: { age: 2 }, spare: { age, ended: "moved-in", successor: "prod" } });
      const route = await routeTo("prod", whole, { toSite: "spare" });
      assert.deepEqual([route.to, route.formerly, route.newer?.site, route.newerSites], ["prod", "spare", newer, []]);
      assert.equal((await routeTo("prod", whole, { snapshot: await firstSiteSnapshot(whole) })).newer, undefined);
    }
  });

  it("is recorded for the target site, except in a dry run", async () => {
    const whole = await repositoryWith({ prod: { age: 1 }, spare: {} });
    await routeTo("spare", whole, { dryRun: true });
    assert.equal((await readSites(whole))[1]?.restoredFrom, undefined);
    await routeTo("spare", whole);
    assert.deepEqual((await readSites(whole))[1]?.restoredFrom, [1]);
  });
});

describe("live streams", () => {
  it("are changed across sites only if both sites are named correctly", async () => {
    const whole = await repositoryWith({ prod: { age: 1 }, spare: {} });
    for (const request of [{}, { site: "prod" }, { toSite: "spare" }]) {
      const route = await routeTo("spare", whole, request);
      for (const mode of ["merge", "replace"] as const) {
        await assert.rejects(refuseAcrossSites(route, mode, liveStreams), { code: "SITE_MISMATCH" });
        await assert.rejects(refuseAcrossSites(route, mode, failingWith("TIMEOUT")), { code: "TIMEOUT" });
        await refuseAcrossSites(route, mode, async () => []);
      }
      for (const mode of ["fail", "skip", "side-by-side"] as const) await refuseAcrossSites(route, mode, liveStreams);
    }
    await refuseAcrossSites(await routeTo("spare", whole, { site: "prod", toSite: "spare" }), "replace", liveStreams);
    await refuseAcrossSites(undefined, "replace", liveStreams);
    await assert.rejects(routeTo("spare", whole, { site: "prod", toSite: "prod" }), { code: "SITE_MISMATCH" });
  });

  it("are not changed on servers whose claim to the site is open", async () => {
    const whole = await repositoryWith({
      lab: { age: 1 },
      prod: { age: 1 },
      twin: { age: 1, question: claimToProd() },
    });
    const route = await routeTo("twin", whole);
    assert.deepEqual([route.from, route.questions.length], ["prod", 1]);
    await assert.rejects(refuseAcrossSites(route, "merge", liveStreams), { code: "SITE_UNDECIDED" });
    assert.equal(isGuarded(await routeTo("prod", whole)), false);
  });

  it("are not changed if the site's backups may be from two sets of servers", async () => {
    const whole = await repositoryWith({
      prod: { age: 1 },
      old: { age: 1, question: claimToProd({ displacedAt: hoursAgo(4) }) },
    });
    const route = await routeTo("prod", whole, { site: "prod", toSite: "prod" });
    await assert.rejects(refuseAcrossSites(route, "replace", liveStreams), { code: "SITE_UNDECIDED" });
    assert.equal(isGuarded(await routeTo("old", whole, { site: "old" })), false);
  });
});
