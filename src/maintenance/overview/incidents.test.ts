import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ago, backedUp, now } from "../../../test/support/sketch-overview.ts";
import { hintText } from "../../hints/hint.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { noFacts, type RepositoryFacts } from "./facts.ts";
import { historyAlarms } from "./history-alarms.ts";
import { belongsTo, type FoundLoss, type IncidentScope, incidentsOf } from "./incidents.ts";
import { judgedFacts } from "./judged-facts.ts";
import { overviewOf } from "./overview.ts";
import { siteFactsOf } from "./site-facts.ts";

function loss(key: string, code: FoundLoss["code"] = "went-back", minute = 0): FoundLoss {
  const [account = "", stream = ""] = key.split("/");
  return { account, stream, code, at: new Date(minute * 60_000).toISOString() };
}

/** The streams that the id of each incident means. */
function grouped(
  losses: readonly FoundLoss[],
  scope: Partial<IncidentScope> = {},
  later = losses,
): readonly (readonly string[])[] {
  const ids = new Set(
    [...incidentsOf(losses, { isWholeSite: false, hasAgent: false, ...scope }).values()].map(({ id }) => id),
  );
  return [...ids].map((id) => later.filter((one) => belongsTo(id, one)).map(keyOf));
}

describe("an incident", () => {
  const together = [loss("APP/B", "vanished", 60), loss("APP/A", "created-anew", 65)];

  it("leaves out purges, earlier losses and other accounts", () => {
    const others = [loss("APP/OLD"), loss("APP/PURGED", "messages-lost", 60), loss("SHOP/C", "went-back", 60)];
    assert.deepEqual(grouped([...together, ...others]), [["APP/B", "APP/A"]]);
  });

  it("still means the rest of its streams, and none that was lost after it was told", () => {
    assert.deepEqual(grouped(together, {}, [...together.slice(1), loss("APP/LATE", "vanished", 66)]), [["APP/A"]]);
    assert.equal(belongsTo("ORDERS", loss("APP/ORDERS")), false);
  });

  it("is not one stream that was lost twice", () => {
    assert.deepEqual(grouped([loss("APP/A", "vanished"), loss("APP/A", "created-anew", 5)]), []);
  });

  it("may be of several accounts of a whole site", () => {
    assert.deepEqual(grouped([loss("APP/A"), loss("SHOP/B")], { isWholeSite: true }), [["APP/A", "SHOP/B"]]);
  });

  it("spans accounts without an agent too, if all accounts are backed up", () => {
    const streams = ["APP", "SHOP"].map((account) => backedUp("S", ago(9), { account, vanishedAt: ago(1) }));
    const site = siteFactsOf({ accounts: [], servers: [] } as never, []);
    const facts = judgedFacts({ ...noFacts, streams, site, withoutAgent: { shards: [], faults: [] } });
    const incidents = (known: RepositoryFacts) => historyAlarms(known, overviewOf(known, now));
    const [first, second] = incidents(facts);
    assert.equal(first?.incident, second?.incident);
    assert.match(hintText(first?.hint ?? ""), /relight restore latest --lost gone-\S+-all .*--all-accounts/);
    assert.deepEqual(
      incidents({ ...facts, site: undefined }).map(({ incident }) => incident),
      [undefined, undefined],
    );
  });

  it("has all that an agent finds within a minute of each other, whatever its kind", () => {
    const purges = [loss("APP/A", "messages-lost", 10), loss("APP/B", "messages-lost", 11)];
    const testRun = [...purges, loss("APP/C", "vanished", 12)];
    const others = [
      loss("APP/EARLY", "messages-lost", 8),
      loss("APP/TAIL", "tail", 11),
      loss("SHOP/D", "vanished", 11),
    ];
    const all = [...testRun, ...others, loss("APP/LATE", "messages-lost", 24)];
    assert.deepEqual([grouped(all, { hasAgent: true }), grouped(all)], [[testRun.map(keyOf)], []]);
    assert.deepEqual(grouped(purges, { hasAgent: true }), [purges.map(keyOf)]);
    assert.deepEqual(grouped([loss("APP/A", "messages-lost"), loss("APP/A", "vanished")], { hasAgent: true }), []);
  });

  it("may be many purges, but not a few", () => {
    const purges = [..."ABCD"].map((name) => loss(`APP/${name}`, "messages-lost"));
    assert.deepEqual([grouped(purges), grouped(purges.slice(1))], [[purges.map(keyOf)], []]);
  });
});
