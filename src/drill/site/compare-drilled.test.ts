import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { decisionTable } from "../../../test/support/decision-table.ts";
import { MemoryJetStream } from "../../../test/support/memory-jetstream/memory-jetstream.ts";
import { RelightError } from "../../errors.ts";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import type { Shard } from "../../repository/snapshots/shard.ts";
import type { RestoreSiteOptions } from "../../restore/site/restore-site.ts";
import type { RestoredSite } from "../../restore/site/restored-site.ts";
import type { SiteBackup } from "../../restore/site/select-site.ts";
import { readStreamContent } from "../read-stream.ts";
import { compareRestored } from "../restore/compare-restored.ts";
import { outlinerFor } from "../restore/drill-route.ts";
import type { RestoredStream } from "../restore/drilled-backup.ts";
import { compareAll, siteDifferences, withFindings } from "./compare-drilled.ts";

const error = new RelightError("RESTORE_FAILED", "no space");

interface Copy {
  readonly config?: object;
  /** The keys of its origins that have backups. */
  readonly origins?: readonly string[];
  readonly hasOriginFailed?: boolean;
  readonly inFiles?: readonly string[];
}

/** Where it shows that the copy APP/COPY has not reached its origin. */
function placeOfWait({ config = { mirror: {} }, origins = ["APP/O"], hasOriginFailed, inFiles }: Copy): string {
  const stream = { planned: { record: { config } }, notes: ["note"], differences: ["earlier"] };
  const restored = new Map<string, object>([["APP/COPY", stream]]);
  if (hasOriginFailed) restored.set("APP/O", { error });
  const site = {
    plan: { streams: [{ key: "APP/COPY", name: "copy", origins }, { key: "APP/OF_OTHER_SHARD" }] },
    comparison: {
      differences: [
        { about: "copy", text: "differs" },
        { about: "other", text: "unrelated" },
      ],
      waiting: [{ about: "copy", text: "waits" }],
    },
  } as unknown as RestoredSite;
  const results = withFindings(restored as Map<string, RestoredStream>, site, new Set(inFiles));
  return results.map(({ differences, notes }) => `${differences} / ${notes}`).join();
}

const fails = "earlier,differs,waits / note";
const isNoted = "earlier,differs / note,waits";

decisionTable("a drilled copy that has not reached its origin", placeOfWait, {
  "fails the drill": [{}, fails],
  "fails it with all of its sources restored": [{ config: { sources: [{}] } }, fails],
  "fails it across accounts": [{ origins: ["HUB/O"] }, fails],
  "fails it within an account from a configuration file": [{ inFiles: ["APP"] }, fails],
  "gets a note if the origin has no backup": [{ origins: [] }, isNoted],
  "gets a note if one of its sources has no backup": [{ config: { sources: [{}, {}] } }, isNoted],
  "gets a note if an origin has failed": [{ origins: ["APP/P", "APP/O"], hasOriginFailed: true }, isNoted],
  "gets a note if its stand-in has no imports": [{ origins: ["HUB/O"], inFiles: ["APP"] }, isNoted],
  "gets a note if the origin's stand-in has no exports": [{ origins: ["HUB/O"], inFiles: ["HUB"] }, isNoted],
});

describe("the differences of a drilled site", () => {
  it("are refused, failed and differing accounts", () => {
    const result = {
      plan: { accounts: [{ name: "A", refusal: { text: "refused" } }, { name: "B" }, { name: "C" }] },
      failedAccounts: [{ name: "B", error }],
      comparison: {
        differences: [
          { about: "C", text: "outdated" },
          { about: "C/S", text: "reported with its stream" },
        ],
      },
    } as unknown as RestoredSite;
    assert.deepEqual(siteDifferences({ accounts: [] } as unknown as SiteBackup, result, undefined), [
      "account A: refused",
      "account B: no space",
      "account C: outdated",
    ]);
  });

  it("include a stream without a backup, in exactly one shard", () => {
    const backup = { accounts: [], neverBackedUp: ["APP/S"] } as unknown as SiteBackup;
    const differencesIn = (shard?: Shard) => siteDifferences(backup, undefined, shard);
    const expected = ["APP/S: the stream exists on the site but has no backup"];
    assert.deepEqual(differencesIn(), expected);
    assert.deepEqual(
      [1, 2].flatMap((index) => differencesIn({ index, count: 2 })),
      expected,
    );
  });
});

interface Drill {
  readonly change?: (server: MemoryJetStream) => unknown;
  readonly hasFailed?: boolean;
  readonly refusesLogin?: boolean;
}

/** Compares a stream of three messages after a change. Returns the differences, up to a colon. */
async function differencesOf({ change, hasFailed, refusesLogin }: Drill): Promise<readonly string[]> {
  const server = new MemoryJetStream();
  const stream = server.create({ name: "S" });
  for (const text of "abc") stream.add("subject", text);
  const { info, outline } = await readStreamContent({}, server.session, "S", outlinerFor(undefined));
  const record = { ...info, account: "APP", stream: "S", consumers: [], through: 3, live: outline.sequences };
  const planned = { record, state: { entry: {} } };
  const restored = { planned, outline, mayDrop: 0, notes: [], error: hasFailed ? error : undefined };
  change?.(server);
  const open = async () => {
    if (refusesLogin) throw new RelightError("NO_CREDENTIALS", "refused");
    return server.session;
  };
  const results = await compareAll(
    { link: () => ({}), open } as unknown as SiteAccess,
    { backup: { accounts: [] }, choices: {} } as unknown as RestoreSiteOptions,
    [restored as unknown as RestoredStream],
  );
  assert.equal(results.length, 1);
  return results.flatMap(({ differences }) => differences.map((text) => text.replace(/:.*/, "")));
}

it("a drill does not read a stream whose restore has failed", async () => {
  const failed = { planned: { record: { stream: "S" } }, error } as unknown as RestoredStream;
  const { differences } = await compareRestored({}, new MemoryJetStream().session, failed);
  assert.deepEqual(differences, ["restore failed: no space"]);
});

decisionTable("a stream of a drilled site", differencesOf, {
  "passes if it has its messages": [{}, []],
  "fails if a message is missing": [{ change: ({ streams }) => streams.get("S")?.remove(2) }, ["missing"]],
  "fails if it is gone after the restart": [
    { change: ({ streams }) => streams.clear() },
    ["failed to read the stream"],
  ],
  "fails if its account refuses the login": [{ refusesLogin: true }, ["failed to read the stream"]],
  "fails if its restore has failed": [{ hasFailed: true }, ["restore failed"]],
});
