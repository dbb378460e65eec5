import assert from "node:assert/strict";
import { cp, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { backupToRepository } from "../../src/backup/repository/backup-to-repository.ts";
import { identifySite } from "../../src/backup/site/identify-site.ts";
import { stayWithSite } from "../../src/backup/site/stay-with-site.ts";
import { commandsIn } from "../../src/hints/read-hint.ts";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { AgentProcess } from "../support/agent-process.ts";
import { eventually } from "../support/eventually.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { pasteIntoShell, type RelightRun, runRelight, startRelight, summaryOf } from "../support/relight-process.ts";
import { numbered, type Place, SharedRepository, write } from "../support/sites.ts";
import { widens } from "../support/tested-versions.ts";

const settingsOf = (
  shared: SharedRepository,
  { url }: Pick<Place, "url">,
  ...more: readonly string[]
): readonly string[] => [
  `server: ${url}`,
  `repository: ${shared.address}`,
  "rpo: 10s",
  "drill: false",
  "listen: 127.0.0.1:0",
  ...more,
];

const fileOf = (shared: SharedRepository, name: string): string => join(shared.directory, `${name}.yaml`);

const status = (shared: SharedRepository, name: string): Promise<RelightRun> =>
  runRelight(shared.directory, ["status", "--json", "--agent-config", fileOf(shared, name)]);

const streamsIn = (run: RelightRun): readonly string[] =>
  (summaryOf(run).streams as readonly { stream: string }[]).map(({ stream }) => stream);

describe("agents of two sites in one repository", () => {
  it("ST-30: each has its own lease, backups and status", async () => {
    await using shared = await SharedRepository.start();
    const eu = await shared.place("eu");
    const us = await shared.place("us");
    await write(eu.url, ["order"]);
    await write(us.url, ["payment"], "PAYMENTS");
    await using first = new AgentProcess(shared.directory, fileOf(shared, "eu"), settingsOf(shared, eu));
    await first.says("backup");

    await writeFile(fileOf(shared, "us"), settingsOf(shared, us).join("\n"));
    const before = await status(shared, "us");
    assert.equal(before.code, 1);
    assert.match(before.stderr, /no backups found for server us.* contains backups of eu/);
    const check = (name: string): Promise<RelightRun> =>
      runRelight(shared.directory, ["agent", "--check", "--agent-config", fileOf(shared, name)]);
    assert.match((await check("us")).stdout, /us would be added as a new site \(existing: eu\)/);
    await writeFile(fileOf(shared, "wrong"), settingsOf(shared, us, "site: eu").join("\n"));
    assert.match((await check("wrong")).stdout, /FAILED +site: two sets of servers claim to be site eu/);

    await using second = new AgentProcess(
      shared.directory,
      fileOf(shared, "us"),
      settingsOf(shared, us, "site: america"),
    );
    await second.says("warning", /First backup of new site america/);
    await second.says("backup");
    assert.deepEqual(streamsIn(await status(shared, "eu")), ["ORDERS"]);
    assert.deepEqual(streamsIn(await status(shared, "us")), ["PAYMENTS"]);

    await us.api("STREAM.DELETE.PAYMENTS");
    assert.match((await second.says("alarm", /PAYMENTS/)).hint ?? "", /relight undo \S+ --site america /);
    const all = await shared.json<"status">(undefined, "status");
    assert.equal(all.site, "america");
    assert.deepEqual(
      all.sites?.map(({ site }) => site),
      ["eu", "america"],
    );
    assert.deepEqual(
      first.lines.filter(({ type, text }) => type === "alarm" && text.includes("PAYMENTS")),
      [],
    );
  });

  it("ST-33, AL-5: servers that seem to be a new site are backed up, and have an alarm until a person answers", async () => {
    await using shared = await SharedRepository.start();
    const old = await shared.place("prod");
    const fresh = await shared.place("rescue");
    await write(old.url, ["order"]);
    await shared.backUp(old);
    await write(fresh.url, ["payment"], "PAYMENTS");
    await using agent = new AgentProcess(shared.directory, fileOf(shared, "prod"), settingsOf(shared, fresh));
    const { hint = "" } = await agent.says("alarm", /as site rescue instead of prod/);
    await agent.says("backup");
    assert.equal((await status(shared, "prod")).code, 1);
    assert.equal((await pasteIntoShell(shared.directory, commandsIn(hint)[1] ?? "", {})).code, 0);
    await agent.says("alarm", /ORDERS/);
    await agent.says("alarm-ended", /as site rescue instead of prod/);
    const { sites } = await shared.json<"status">(undefined, "status");
    assert.deepEqual(sites, [
      { site: "prod", state: "wrong" },
      { site: "rescue", state: "safe" },
    ]);
  });

  it("AL-5: the alarm of a site that its agent has left stays open until that site is removed", widens, async () => {
    await using shared = await SharedRepository.start();
    const old = await shared.place("prod");
    const fresh = await shared.place("rescue");
    await write(old.url, ["order"]);
    await write(fresh.url, ["payment"], "PAYMENTS");
    await shared.backUp(fresh);
    await shared.backUp(old);
    await old.api("STREAM.DELETE.ORDERS");
    const start = (place: Place): AgentProcess =>
      new AgentProcess(shared.directory, fileOf(shared, "prod"), settingsOf(shared, place, "alarms: { name: eu }"));
    await using first = start(old);
    await first.says("alarm", /ORDERS/);
    await first.stop();
    await using second = start(fresh);
    await second.says("following");
    assert.ok(!second.lines.some(({ type }) => type === "alarm-ended"));
    await shared.ends(0, undefined, "site remove prod --yes");
    // This makes the agent read the repository before its next minute is over.
    await fresh.api("STREAM.DELETE.PAYMENTS");
    await second.says("alarm-ended", /ORDERS/);
  });

  it("ST-33: the agent of an old host backs it up apart, and both agents have the one alarm", widens, async () => {
    await using shared = await SharedRepository.start();
    const east = await shared.place("east");
    const west = await shared.place("west");
    await write(east.url, ["order"]);
    await shared.backUp(east, "--site prod");
    await shared.ends(0, west, "restore latest");
    await write(west.url, ["later order"]);
    const start = (name: string, place: Place): AgentProcess =>
      new AgentProcess(shared.directory, fileOf(shared, name), settingsOf(shared, place, "site: prod"));
    await using current = start("west", west);
    await current.says("backup");
    await east.restart();
    await using old = start("east", east);
    await old.says("backup");
    const alarms = await Promise.all(
      [current, old].map((agent) => agent.says("alarm", /two sets of servers claim to be site prod/)),
    );
    assert.equal(alarms[0]?.text, alarms[1]?.text);
    assert.equal((await shared.ends(1, undefined, "status")).match(/two sets of servers/g)?.length, 1);
    await shared.ends(0, undefined, "site keep prod");
    await current.says("alarm-ended", /two sets of servers/);
    await old.says("alarm", /configured with "site: prod", but server east at .* belongs to site east/);
    assert.deepEqual(await shared.stored("prod"), ["order", "later order"]);
  });

  it("ST-31: one whose servers are down at its start does not take the other site for its own", async () => {
    await using shared = await SharedRepository.start();
    const eu = await shared.place("eu");
    const us = await shared.place("us");
    await write(eu.url, ["order"]);
    await write(us.url, ["payment"], "PAYMENTS");
    await shared.backUp(eu);
    await using agents = new AsyncDisposableStack();
    let agent: AgentProcess | undefined;
    await us.restart({}, async () => {
      agent = agents.use(new AgentProcess(shared.directory, fileOf(shared, "us"), settingsOf(shared, us)));
      await agent.says("backup-failed");
      assert.notEqual((await status(shared, "us")).code, 0);
      assert.match(await shared.ends(0, undefined, "ls latest"), /ORDERS/);
    });
    await agent?.says("backup", /1 stream/);
    assert.deepEqual(await shared.stored("us", "latest", "PAYMENTS"), ["payment"]);
    assert.deepEqual((await shared.json<"snapshots">(undefined, "snapshots --site eu")).snapshots.length, 1);
  });

  it("ST-32: the agent of dead servers that a site has left leaves the site to the new agent", widens, async () => {
    await using shared = await SharedRepository.start();
    const east = await shared.place("east");
    const west = await shared.place("west");
    await write(east.url, numbered("real", 20));
    await shared.backUp(east, "--site prod");
    await east[Symbol.asyncDispose]();
    await shared.ends(0, west, "restore latest");
    await shared.ends(0, west, "site move prod");
    const start = (name: string, place: Place) =>
      new AgentProcess(shared.directory, fileOf(shared, name), settingsOf(shared, place, "site: prod"));
    await using old = start("east", east);
    await old.says("backup-failed");
    await write(west.url, ["real 21"]);
    await using fresh = start("west", west);
    await fresh.says("backup", /1 stream/);
    assert.deepEqual(await shared.stored("prod"), numbered("real", 21));
    await shared.ends(0, undefined, "status --site prod");
  });

  it(
    "ST-32: a follower that reconnects to a copy of its site stores none of that one's messages in it",
    widens,
    async () => {
      await using shared = await SharedRepository.start();
      const prod = await shared.place("prod");
      const staging = await shared.place("staging");
      await write(prod.url, numbered("real", 20));
      await using agent = new AgentProcess(shared.directory, fileOf(shared, "prod"), settingsOf(shared, prod));
      await agent.says("following");
      await shared.ends(0, staging, "restore latest");
      await write(staging.url, ["TEST"]);
      await shared.backUp(staging, "--site staging");
      await staging[Symbol.asyncDispose]();
      await prod.restart({ name: "staging", emptyDisk: true }, () => cp(staging.disk, prod.disk, { recursive: true }));
      await agent.says("warning", /belongs to site staging, not prod; restarting the agent/);
      assert.deepEqual(await shared.stored("prod"), numbered("real", 20));
    },
  );

  it("ST-32: a backup that is reconnected to another site writes no snapshot", widens, async ({ mock }) => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("prod");
    const staging = await shared.place("staging");
    await write(prod.url, numbered("real", 20));
    await shared.backUp(prod);
    await shared.ends(0, staging, "restore latest");
    await shared.backUp(staging, "--site staging");
    await staging[Symbol.asyncDispose]();
    await write(prod.url, ["real 21"]);
    await using session = await openTestSession(prod.url);
    const store = new DiskStore(shared.address);
    const whole = await Repository.open(store, {});
    const { site } = await identifySite({}, whole, session);
    const list = store.list.bind(store);
    const firstServer = session.api.connection.info?.server_id;
    const reconnect = async (): Promise<void> => {
      await prod.restart({ name: "staging", emptyDisk: true }, () => cp(staging.disk, prod.disk, { recursive: true }));
      await eventually(() => assert.notEqual(session.api.connection.info?.server_id ?? firstServer, firstServer));
    };
    let reconnecting: Promise<void> | undefined;
    const listAfterReconnection: typeof list = async (...args) => {
      reconnecting ??= reconnect();
      await reconnecting;
      return await list(...args);
    };
    mock.method(store, "list", listAfterReconnection);
    const own = whole.ofSite(site);
    const confirmSite = (): Promise<void> => stayWithSite({}, own, session, {});
    await assert.rejects(backupToRepository(own, session, { tool: "test", confirmSite }), { code: "SITE_CHANGED" });
    assert.deepEqual(await shared.sitesOfSnapshots(), ["prod", "staging"]);
  });

  it("ST-32: an agent and a follower begin anew if their address leads to another site", async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("prod");
    const staging = await shared.place("staging");
    await write(prod.url, numbered("real", 20));
    await write(staging.url, ["TEST"]);
    await using agent = new AgentProcess(shared.directory, fileOf(shared, "prod"), settingsOf(shared, prod));
    await agent.says("backup");
    const follower = startRelight(shared.directory, [
      "backup",
      "--follow",
      "--snapshot-every",
      "1s",
      "-r",
      shared.address,
      "-s",
      prod.url,
    ]);
    let printed = "";
    for (const output of [follower.child.stdout, follower.child.stderr])
      output?.on("data", (text) => (printed += text));
    try {
      await eventually(() => assert.match(printed, /Snapshot /));
      await staging[Symbol.asyncDispose]();
      await prod.restart({ name: "staging", emptyDisk: true }, () => cp(staging.disk, prod.disk, { recursive: true }));
      await agent.says("warning", /belongs to site staging, not prod; restarting the agent/);
      await agent.says("alarm", /server staging at .* as site staging/);
      await eventually(() =>
        assert.match(printed, /Restarting continuous backup: .*belongs to site staging, not prod/),
      );
      await eventually(async () => assert.deepEqual(await shared.stored("staging"), ["TEST"]), 500);
    } finally {
      follower.child.kill("SIGKILL");
      await follower.ended;
    }
    assert.deepEqual(await shared.stored("prod"), numbered("real", 20));
    assert.deepEqual((await shared.json<"snapshots">(undefined, "snapshots")).unreleased_losses, []);
  });
});
