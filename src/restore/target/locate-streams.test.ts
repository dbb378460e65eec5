import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hoursAgo } from "../../../test/support/plain-catalogue.ts";
import {
  emptyRepository,
  failingWith,
  fakeAccountSession,
  writeEmptyBackups,
} from "../../../test/support/restore-targets.ts";
import { sketchStream } from "../../../test/support/sketch-server.ts";
import type { ErrorCode } from "../../errors.ts";
import type { SessionsByIdentity } from "../../jetstream/accounts/sessions-by-identity.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { originInHeaders } from "../../jetstream/copies/source-positions.ts";
import type { Session } from "../../jetstream/session.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import { type RestoreRecord, restoreKind } from "../../repository/restores/restore-records.ts";
import { writeSiteRecord } from "../../repository/sites/site-records.ts";
import { RestoreJob } from "../job/restore-job.ts";
import type { RunOptions } from "../job/run-options.ts";
import type { Elsewhere } from "../plan/external-copies.ts";
import { copyName } from "../plan/live-copies.ts";
import { observeTarget } from "../plan/observe-target.ts";
import type { IfExists } from "../plan/restore-plan.ts";
import { locateStreams } from "./locate-streams.ts";

/** A restore of APP/S. */
interface Scenario {
  readonly backups?: Readonly<Record<string, Partial<StreamConfig>>>;
  /** The streams of each account, or the error of connecting to it. */
  readonly live?: Readonly<Record<string, readonly StreamInfo[] | ErrorCode>>;
  /** The streams that the site record lists for each account. */
  readonly listed?: Readonly<Record<string, readonly string[]>>;
  readonly restores?: readonly Partial<RestoreRecord>[];
  /** The account whose API the others import, as the system account reports. */
  readonly exporter?: string;
  readonly ifExists?: IfExists;
  readonly version?: string;
  readonly elsewhere?: Elsewhere;
  readonly options?: Partial<RunOptions>;
}

const created = hoursAgo(2);
const imported = (name: string) => ({ name, external: { api: "IMPORTED.API" } });
const liveStream = (name: string, config: Partial<StreamConfig> = {}) =>
  sketchStream({ last_seq: 7 }, { name, ...config }, { created });
const mirrorOfS = { mirror: imported("S") };

function systemAccountReporting(account: string) {
  const imports = [{ type: "service", account, subject: "$JS.API.>", local_subject: "IMPORTED.API.>" }];
  const text = JSON.stringify({ data: { account_detail: { imports } } });
  const request = async () => ({ data: Buffer.from(text), string: () => text, json: () => JSON.parse(text) });
  return async () => ({ connection: { request, requestMany: async () => [] }, [Symbol.asyncDispose]: async () => {} });
}

async function locate(scenario: Scenario) {
  const { live = {}, listed, restores = [], ifExists = "fail", version = "2.15.0", exporter, elsewhere } = scenario;
  const repository = await emptyRepository();
  const older = await writeEmptyBackups(repository, { "APP/S": {} }, 3);
  const newer = await writeEmptyBackups(repository, { "APP/S": {}, ...scenario.backups }, 1);
  const restore = { action: "create", at: created, after: { created } };
  await writeReport(repository, restoreKind, { streams: restores.map((fields) => ({ ...restore, ...fields })) });
  if (listed) {
    const accounts = Object.entries(listed).map(([id, streams]) => ({
      id,
      name: id,
      jwt: null,
      domains: [{ domain: null, streams }],
    }));
    await writeSiteRecord(repository, { accounts, servers: [], operators: [] } as never, new Date(created));
  }
  const opened = new Set<string>();
  const open = async (account: string): Promise<Session> => {
    opened.add(account);
    const streams = live[account] ?? [];
    return typeof streams === "string"
      ? await failingWith(streams)()
      : fakeAccountSession({ account, streams, version });
  };
  const session = {
    ...(await open("APP")),
    borrowSystem: exporter && systemAccountReporting(exporter),
  } as unknown as Session;
  opened.clear();
  const job = new RestoreJob(session, {
    tool: "",
    repository,
    choices: { ifExists, dryRun: true },
    ...scenario.options,
  });
  const located = await locateStreams(job, {
    sources: [...newer.slice(0, 1), ...older],
    observed: await observeTarget(session),
    elsewhere,
    otherAccounts: { open } as SessionsByIdentity,
  });
  return {
    elsewhere: located.elsewhere,
    copies: located.elsewhere?.copies.map((copy) => `${copyName(copy)} at ${copy.seen}`),
    warnings: located.resolved.get("S")?.warnings ?? [],
    restored: Object.fromEntries(job.restored),
    opened: [...opened],
  };
}

describe("copies in other accounts", () => {
  const backups = { "AUDIT/M": mirrorOfS };
  const live = { AUDIT: [liveStream("M", mirrorOfS)] };

  it("are not searched on a site with one account", async () => {
    assert.equal((await locate({ listed: { APP: ["S", "UNSAVED"] } })).elsewhere, undefined);
  });

  it("are found in the backups or the site record, and are never deleted", async () => {
    const listed = { AUDIT: ["M"] };
    for (const scenario of [{ backups }, { listed }, { backups, listed }]) {
      const { copies, warnings, elsewhere } = await locate({ ...scenario, live });
      assert.deepEqual([copies, warnings], [["AUDIT/M at 7"], []]);
      assert.deepEqual(await elsewhere?.takeCopiesAway("S", true), []);
      assert.equal(elsewhere?.wasTakenAway("S"), false);
    }
  });

  it("include one that has the name of its origin", async () => {
    const { copies } = await locate({
      backups: { "AUDIT/S": mirrorOfS },
      live: { AUDIT: [liveStream("S", mirrorOfS)] },
    });
    assert.deepEqual(copies, ["AUDIT/S at 7"]);
  });

  it("exclude the copies of other streams", async () => {
    const others = { "APP/S2": {}, "AUDIT/M": { mirror: imported("S2") }, "AUDIT/LOCAL": { mirror: { name: "S" } } };
    assert.deepEqual((await locate({ backups: others, listed: { AUDIT: ["M"] }, live })).opened, []);
    for (const AUDIT of [[], [liveStream("M", { mirror: { name: "S" } })]]) {
      const { copies, warnings } = await locate({ backups, live: { AUDIT } });
      assert.deepEqual([copies, warnings], [[], []]);
    }
  });

  it("each cause a warning if they are unreachable, but a cancellation stops the restore", async () => {
    const { warnings } = await locate({ backups: { ...backups, "AUDIT/N": mirrorOfS }, live: { AUDIT: "TIMEOUT" } });
    assert.match(warnings.join("\n"), /^cannot check AUDIT\/M.*TIMEOUT.*\ncannot check AUDIT\/N/);
    assert.deepEqual((await locate({ listed: { AUDIT: ["M"] }, live: { AUDIT: "TIMEOUT" } })).copies, []);
    for (const scenario of [{ backups }, { listed: { AUDIT: ["M"] } }])
      await assert.rejects(locate({ ...scenario, live: { AUDIT: "CANCELLED" } }), { code: "CANCELLED" });
  });

  it("need the system account if several accounts have the origin's name", async () => {
    const ambiguous = { backups: { ...backups, "AUDIT/N": mirrorOfS, "SHOP/S": {} }, live };
    for (const scenario of [ambiguous, { ...ambiguous, exporter: "UNKNOWN" }]) {
      const { copies, warnings } = await locate(scenario);
      assert.deepEqual(copies, []);
      assert.match(warnings.join("\n"), /AUDIT\/M.*system account credentials.*\n.*AUDIT\/N/);
    }
    assert.deepEqual((await locate({ ...ambiguous, exporter: "APP" })).copies, ["AUDIT/M at 7"]);
    const { copies, warnings } = await locate({ ...ambiguous, exporter: "SHOP" });
    assert.deepEqual([copies, warnings], [[], []]);
  });

  it("are optional only for the restore of a directory if the store is down", async (t) => {
    const repository = await emptyRepository();
    await writeEmptyBackups(repository, backups);
    const fromDirectory = { live, options: { repository: undefined, recordIn: repository } };
    assert.deepEqual((await locate(fromDirectory)).copies, ["AUDIT/M at 7"]);
    t.mock.method(repository, "snapshots", failingWith("STORE_FAILED"));
    assert.equal((await locate(fromDirectory)).elsewhere, undefined);
    await assert.rejects(locate({ options: { repository } }), { code: "STORE_FAILED" });
  });
});

describe("origins that an earlier command has restored", () => {
  const local = {
    live: { APP: ["UNRESTORED", "S", "O"].map((name) => liveStream(name)) },
    restores: ["S", "O"].map((stream) => ({ account: "APP", stream })),
  };
  const shiftedBy = (by: number, account = "SHOP") => ({
    account,
    stream: "O",
    renumbered: { first: 1, last: 2, by, since: "9" },
  });
  const external = {
    backups: { "APP/S": { sources: [imported("O")] }, "SHOP/O": {} },
    live: { SHOP: [liveStream("O")] },
    restores: [shiftedBy(1), shiftedBy(2), shiftedBy(3, "BANK")],
  };
  const externalName = originInHeaders(imported("O"));

  it("count from the oldest backup on, and only on servers that remember origins", async () => {
    assert.deepEqual((await locate(local)).restored, { O: 7 });
    assert.deepEqual((await locate({ ...local, version: "2.12.0" })).restored, {});
    assert.deepEqual((await locate({ ...local, options: { repository: undefined } })).restored, {});
  });

  it("never override what the caller knows", async () => {
    const options = { shared: { restored: new Map([["O", 3]]) } };
    assert.deepEqual((await locate({ ...local, options })).restored, { O: 3 });
    const elsewhere = { copies: [], warnings: new Map([["S", ["from the caller"]]]) } as unknown as Elsewhere;
    const { restored, warnings, opened } = await locate({ ...local, backups: { "AUDIT/M": mirrorOfS }, elsewhere });
    assert.deepEqual([restored, warnings, opened], [{}, ["from the caller"], []]);
  });

  it("count in another account only if they are unambiguous and reachable", async () => {
    assert.deepEqual((await locate(external)).restored, { [externalName]: 7 });
    assert.deepEqual((await locate({ ...external, backups: { ...external.backups, "ZOO/O": {} } })).restored, {});
    assert.deepEqual((await locate({ ...external, live: { SHOP: "TIMEOUT" } })).restored, {});
    const withoutOrigin = { "APP/S": { sources: [imported("O")] }, "SHOP/OTHER": {} };
    assert.deepEqual((await locate({ ...external, backups: withoutOrigin })).restored, {});
  });

  it("pass their last renumbering on to a merge", async () => {
    const { elsewhere } = await locate({ ...external, ifExists: "merge" });
    assert.deepEqual(elsewhere?.renumbered, new Map([[externalName, { first: 1, last: 2, by: 2, since: 9n }]]));
    assert.equal((await locate(external)).elsewhere?.renumbered.size, 0);
    assert.equal((await locate({ ...external, ifExists: "merge", restores: [] })).elsewhere?.renumbered.size, 0);
  });
});
