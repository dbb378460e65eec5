import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ago, backedUp, now, sketchFacts } from "../../test/support/sketch-overview.ts";
import { RelightError } from "../errors.ts";
import type { SiteServer } from "../jetstream/accounts/site.ts";
import { alarmsOf } from "../maintenance/overview/alarms.ts";
import { overviewOf } from "../maintenance/overview/overview.ts";
import { siteFactsOf } from "../maintenance/overview/site-facts.ts";
import { isLeafOutage } from "./leaf-outages.ts";
import { nextFaults } from "./site-faults.ts";

const server = (domain: string, settings = {}): SiteServer => {
  return { name: `${domain}-1`, version: "2.15.1", cluster: null, domain, tags: [], jetstream: null, settings };
};
const hub = server("hub");
const leaf = server("edge", { leaf: { remotes: [{}] } });
const timeout = new RelightError("TIMEOUT", "no answer");
const accounts = ["APP@hub", "APP@edge"].map((name) => ({ label: name, name }));
const siteOf = (...servers: SiteServer[]) => siteFactsOf({ servers, accounts: [] });

describe("isLeafOutage", () => {
  const facts = sketchFacts([], { site: siteOf(hub, leaf) }, { accounts });

  it("accepts only a leaf node that does not answer", () => {
    const isOutage = (account: string, error = timeout) => isLeafOutage(facts, { account, error }, { servers: [hub] });
    assert.ok(isOutage("APP@edge"));
    assert.ok(isOutage("server edge-1"));
    for (const account of ["APP@hub", "APP", "server hub-1", "all accounts", "server nats://app@host"])
      assert.ok(!isOutage(account), account);
    assert.ok(!isOutage("APP@edge", new RelightError("AUTH_FAILED", "refused")));
    const disabled = new RelightError("JETSTREAM_UNAVAILABLE", "not enabled", { context: { errCode: 10039 } });
    assert.ok(!isOutage("APP@edge", disabled));
  });

  it("does not accept a lost member of a leaf cluster that is online", () => {
    const survey = { servers: [hub, { ...leaf, name: "edge-2" }] };
    assert.ok(!isLeafOutage(facts, { account: "server edge-1", error: timeout }, survey));
  });

  it("accepts nothing if the system account sees no hub", () => {
    const atLeaf = { ...facts, site: siteOf(leaf) };
    for (const { name } of accounts) assert.ok(!isLeafOutage(atLeaf, { account: name, error: timeout }, undefined));
  });

  it("takes the first account for the hub's without a system account", () => {
    const withoutSite = { ...facts, site: undefined };
    const results = accounts.map(({ name }) => isLeafOutage(withoutSite, { account: name, error: timeout }, undefined));
    assert.deepEqual(results, [false, true]);
  });
});

describe("the alarms for an unreachable account", () => {
  /** The RPO is 20 minutes. */
  function alarmIds(account: string, { offlineMinutes = 0, hasBackup = true }): readonly string[] {
    const found = { gaps: [], failure: undefined, failed: [{ account, error: timeout }], untried: [] };
    const outage = { ...found, leafOutages: ["APP@edge"] };
    const faults = nextFaults(nextFaults([], outage, new Date(ago(offlineMinutes))), outage, now);
    const facts = sketchFacts(
      hasBackup ? [backedUp("EVENTS", ago(offlineMinutes), { account })] : [],
      {
        unexpected: [{ account, stream: "*", code: "failed", text: timeout.message, at: ago(0) }],
        newest: { "site-faults": { at: ago(0), content: { faults } } },
      },
      { accounts, allAccounts: true },
    );
    return alarmsOf(facts, overviewOf(facts, now)).map(({ id }) => id);
  }

  it("begin after a minute on the hub", () => {
    assert.deepEqual(alarmIds("APP@hub", { offlineMinutes: 2 }), ["no-access APP@hub"]);
  });

  for (const hasBackup of [true, false]) {
    it(`begin after the RPO on a leaf node ${hasBackup ? "with" : "without"} a backup`, () => {
      assert.deepEqual(alarmIds("APP@edge", { offlineMinutes: 19, hasBackup }), []);
      assert.deepEqual(alarmIds("APP@edge", { offlineMinutes: 21, hasBackup }), ["no-backup APP@edge"]);
    });
  }
});
