import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  emptyRepository,
  type FakeAccount,
  failingWith,
  fakeAccountSession,
  recordSite,
  writeEmptyBackups,
} from "../../../test/support/restore-targets.ts";
import { sketchStream } from "../../../test/support/sketch-server.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { RestoreJob } from "../job/restore-job.ts";
import type { AccountChoice, RunOptions } from "../job/run-options.ts";
import type { Choices } from "../plan/choices.ts";
import { observeTarget } from "../plan/observe-target.ts";
import type { IfExists, RestoreTarget } from "../plan/restore-plan.ts";
import { checkTargetAccounts, connectedCluster, resolveTargets } from "./observe-targets.ts";

const dryRunJob = (server: FakeAccount, choices: Partial<Choices>, options: Partial<RunOptions> = {}): RestoreJob =>
  new RestoreJob(fakeAccountSession(server), {
    tool: "",
    ...options,
    choices: { ifExists: "fail", dryRun: true, ...choices },
  });

const whole = await emptyRepository();
const prod = await recordSite(whole, 1, "prod");
const standby = await recordSite(whole, 2, "standby");
const backups = { "BANK/S": {}, "SHOP/S": {}, "BANK@edge/S": {}, "/S": {} };
const sources = await writeEmptyBackups(whole.ofSite(prod), backups);
const crossSiteSources = await writeEmptyBackups(whole.ofSite(prod, standby), backups, 2);

describe("checkTargetAccounts", () => {
  const from = (...accounts: string[]) => sources.filter(({ state }) => accounts.includes(state.entry.account));
  const creating: IfExists[] = ["fail", "skip", "side-by-side"];
  const allModes: IfExists[] = [...creating, "merge", "replace"];

  async function allowedModes(chosen: readonly BackupSource[], identity: string, accountChoice?: AccountChoice) {
    const [account = "", domain] = identity.split("@");
    const allowed: IfExists[] = [];
    for (const ifExists of allModes) {
      await checkTargetAccounts(dryRunJob({ account, info: { domain } }, { ifExists }, { accountChoice }), chosen).then(
        () => allowed.push(ifExists),
        (error) => assert.equal(error.code, "ACCOUNT_MISMATCH"),
      );
    }
    return allowed;
  }

  it("allows every mode in the account and domain of the backup", async () => {
    assert.deepEqual(await allowedModes(from("BANK"), "BANK"), allModes);
    assert.deepEqual(await allowedModes(from("BANK@edge"), "BANK@edge"), allModes);
  });

  it("refuses another tenant or domain, unless the operator has chosen it", async () => {
    assert.deepEqual(await allowedModes(from("BANK"), "SHOP"), []);
    assert.deepEqual(await allowedModes(from("BANK"), "BANK@edge"), []);
    assert.deepEqual(await allowedModes(from("BANK@edge"), "BANK"), []);
    assert.deepEqual(await allowedModes(from("BANK"), "SHOP", "variable"), creating);
    assert.deepEqual(await allowedModes(from("BANK"), "SHOP", "flag"), allModes);
  });

  it("checks the account of every backup", async () => {
    assert.deepEqual(await allowedModes(from("BANK", "SHOP"), "BANK"), []);
    assert.deepEqual(await allowedModes(from("BANK", "SHOP"), "SHOP"), []);
  });

  it("only creates streams in an account without backups, however similar its name", async () => {
    for (const identity of ["BAN", "BANK2", "bank", "BANK@hub"])
      assert.deepEqual(await allowedModes(from("BANK"), identity), creating, identity);
  });

  it("leaves a new account on another site to the site check, but not another tenant", async () => {
    assert.deepEqual(await allowedModes(crossSiteSources.slice(0, 1), "NEW"), allModes);
    assert.deepEqual(await allowedModes(crossSiteSources.slice(0, 1), "SHOP"), []);
  });

  it("compares only the domain if the backup has no account, but distrusts a connection without one", async () => {
    assert.deepEqual(await allowedModes(from(""), "SHOP"), allModes);
    assert.deepEqual(await allowedModes(from(""), "BANK@edge"), []);
    await assert.rejects(checkTargetAccounts(dryRunJob({ account: "" }, {}), from("BANK@edge")), {
      message: "the backup is from account BANK in domain edge, but you are connected to an unknown account",
      context: { source: "BANK@edge", connected: "" },
    });
  });

  it("skips directories, which record no account", async () => {
    assert.deepEqual(await allowedModes([{ stream: "S" } as BackupSource], "SHOP"), allModes);
  });

  it("fails if the other tenants cannot be listed, and lists them only if that matters", async (t) => {
    const repository = await emptyRepository();
    const chosen = await writeEmptyBackups(repository, { "BANK/S": {} });
    t.mock.method(repository, "snapshots", failingWith("STORE_FAILED"));
    await assert.rejects(checkTargetAccounts(dryRunJob({ account: "SHOP" }, {}), chosen), { code: "STORE_FAILED" });
    assert.deepEqual(await allowedModes(chosen, "SHOP", "flag"), allModes);
  });
});

describe("resolveTargets", () => {
  const backupIn = (cluster: string, stream = "S", config: object = {}) =>
    ({ stream, describe: async () => ({ config: { name: "S", ...config }, cluster }) }) as unknown as BackupSource;
  const liveIn = (name: string, cluster: { name: string; leader?: string }) => sketchStream({}, { name }, { cluster });

  /** A server of the cluster east, which also reaches west. */
  function east(streams: FakeAccount["streams"] = [], probed: string[] = []): FakeAccount {
    const requestMany = async (_: string, request: string) => {
      const { cluster } = JSON.parse(request);
      if (!cluster) return [];
      probed.push(cluster);
      return [{ string: () => JSON.stringify({ server: { cluster: "west" } }) }];
    };
    return { streams, info: { cluster: "east" }, connection: { requestMany } };
  }

  const resolve = async (job: RestoreJob, sources: readonly BackupSource[], observed: Partial<RestoreTarget> = {}) =>
    await resolveTargets(job, sources, { ...(await observeTarget(job.session)), ...observed });

  const clusterOf = async (server: FakeAccount, sources: BackupSource[], observed?: Partial<RestoreTarget>) =>
    (await resolve(dryRunJob(server, {}), sources, observed)).get("S")?.target.cluster;

  it("returns a stream to the cluster of its newest backup, if that responds", async () => {
    assert.equal(await clusterOf(east(), [backupIn("north"), backupIn("west")]), "west");
    assert.equal(await clusterOf(east(), [backupIn("west"), backupIn("north")]), "east");
    assert.equal(await clusterOf(east(), [backupIn("west", "S", { placement: { cluster: "south" } })]), "south");
    assert.equal(await clusterOf({}, [backupIn("west", "")]), null);
  });

  it("probes only the clusters that neither lead a stream nor are known to the caller", async () => {
    const probed: string[] = [];
    const server = east([liveIn("A", { name: "north", leader: "n1" }), liveIn("B", { name: "south" })], probed);
    assert.equal(await clusterOf(server, [backupIn("north")]), "north");
    assert.equal(await clusterOf(server, [backupIn("south")]), "east");
    assert.equal(await clusterOf(server, [backupIn("west")], { clusters: new Set(["east"]) }), "east");
    assert.deepEqual(probed, ["south"]);
  });

  it("looks up the live stream by the name that the restore uses", async () => {
    const server = east([liveIn("S", { name: "south", leader: "s1" }), liveIn("T", { name: "north", leader: "n1" })]);
    for (const choices of [{ as: "T" }, { config: { name: "T" } }]) {
      const targets = await resolve(dryRunJob(server, choices), [backupIn("west")]);
      assert.deepEqual([...targets.keys()], ["T"]);
      assert.equal(targets.get("T")?.pinnedCluster, "north");
    }
  });

  it("leaves a damaged backup to the plan, but stops when cancelled", async () => {
    const damaged = (stream: string) => ({ ...backupIn("west", stream), describe: failingWith("ARCHIVE_DAMAGED") });
    assert.deepEqual([...(await resolve(dryRunJob(east(), {}), [damaged(""), damaged("S")])).keys()], ["S"]);
    const cancelled = [{ ...backupIn("west"), describe: failingWith("CANCELLED") }];
    await assert.rejects(clusterOf(east(), cancelled), { code: "CANCELLED" });
    assert.equal(await clusterOf({}, cancelled), null, "a single server needs no description");
  });

  it("reports the site and account of the backup and of the connection", async () => {
    const sources = await writeEmptyBackups(whole.ofSite(prod), { "BANK/S": {} }, 3);
    const source = { site: "prod", domain: null, account: "BANK", stream: "S", cluster: null };
    const repository = whole.ofSite(standby);
    for (const [options, site] of [
      [{ repository }, "standby"],
      [{ recordIn: repository }, "standby"],
      [{}, "prod"],
    ] as const) {
      const resolved = (await resolve(dryRunJob({}, { as: "T" }, options), sources)).get("T");
      assert.deepEqual(resolved?.source, source);
      assert.deepEqual(resolved?.target, { ...source, site, account: "APP", stream: "T" });
    }
  });
});

it("connectedCluster applies only to the domain of the connected server", () => {
  const { info } = fakeAccountSession({ info: { cluster: "east", domain: "hub" } }).api;
  const clusters = ["APP@hub", "APP@edge", "APP"].map((identity) => connectedCluster(info, identity));
  assert.deepEqual(clusters, ["east", undefined, undefined]);
});
