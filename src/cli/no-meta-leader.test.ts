import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { addStream, publishTo } from "../../test/support/site/fill-site.ts";
import { TestSite } from "../../test/support/site/test-site.ts";
import { settingUp } from "../../test/support/stream-setup.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";
import { Repository } from "../repository/repository.ts";
import { keyOf, latestEntries } from "../repository/snapshots/latest-entries.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import type { StatusJson } from "../results/status-json.ts";

const placedOn = (server: string) => ({ placement: { tags: [server] } });

describe("a cluster without a meta leader", () => {
  for (const version of testedVersions(["2.15"], "2.10", "2.11", "2.12", "2.14")) {
    it(`gets an incomplete backup of the streams that respond, on ${version}`, async () => {
      await using site = await TestSite.start({
        version,
        size: 3,
        accounts: ["SHOP"],
        server: (name) => ({ tags: [name] }),
      });
      const lost = site.servers.slice(1);
      const [survivorUrl = "", lostUrl = ""] = site.servers.map(({ url }) => url);
      const shop = await site.connect("SHOP");
      const addConsumer = (stream: string, name: string) =>
        settingUp(shop, `CONSUMER.DURABLE.CREATE.${stream}.${name}`, {
          stream_name: stream,
          config: { durable_name: name, ack_policy: "explicit" },
        });
      await addStream(site, "SHOP/ORDERS", 5, placedOn("n1"));
      // A work queue allows no reading consumer, and requests for single messages need a meta leader.
      await addStream(site, "SHOP/JOBS", 5, { ...placedOn("n1"), retention: "workqueue" });
      await addStream(site, "SHOP/REMOTE", 5, placedOn("n2"));
      await addStream(site, "SHOP/REPLICATED", 5, { num_replicas: 3 });
      await addConsumer("ORDERS", "ship");
      await addConsumer("ORDERS", "audit");

      const path = join(site.directory, "repository");
      const creds = await site.credsFile("SHOP");
      const relight = (...args: string[]) => runRelight(site.directory, args);
      const backup = (url: string, ...args: string[]) =>
        relight("backup", "-r", path, "--server", url, "--creds", creds, ...args);
      const latestBackups = async () => {
        const repository = await Repository.open(new DiskStore(path), {});
        const entries = await Array.fromAsync((await latestEntries(repository)).values(), async (entry) => {
          const { consumers, former } = await repository.readRecord(entry.record);
          assert.deepEqual([entry.vanishedAt, entry.beforeLosses, former], [null, undefined, undefined], keyOf(entry));
          return [entry.stream, [entry.messages, ...consumers.map(({ name }) => name).sort()].join(" ")];
        });
        return Object.fromEntries(entries);
      };
      await relight("init", "-r", path, "--no-encryption");
      // The next backups connect to another server, so they have to identify the site first.
      assert.equal((await backup(lostUrl)).code, 0);

      // Without a meta leader, a deleted consumer cannot be told from an unreachable one.
      await jsRequest(shop, "CONSUMER.DELETE.ORDERS.audit");
      await addStream(site, "SHOP/NAMED", 1, placedOn("n1"));
      await addStream(site, "SHOP/SURVEYED", 1, placedOn("n1"));
      await Promise.all(lost.map((server) => server.stop()));
      await eventually(async () => {
        const reply = await shop.request("$JS.API.STREAM.NAMES", "", { timeout: 500 });
        assert.match(reply.string(), /10008/);
      });
      // If the survivor leads this stream, it keeps serving backups until it notices that it has no quorum.
      await eventually(async () => {
        const reply = await shop.request("$JS.API.STREAM.INFO.REPLICATED", "", { timeout: 500 });
        assert.doesNotMatch(reply.string(), /"leader":/);
      });
      await publishTo(site, "SHOP/ORDERS", 2);
      await publishTo(site, "SHOP/JOBS", 2);

      const plain = await backup(survivorUrl);
      assert.equal(plain.code, 3, plain.stdout + plain.stderr);
      assert.match(plain.stdout, /cannot list streams \(no meta leader\)/);
      assert.match(plain.stdout, /FAILED {2}REMOTE.*\n(?:.*\n)*NOTE {4}ORDERS: consumer audit did not respond/);
      const expected = { ORDERS: "7 audit ship", JOBS: "7", REMOTE: "5", REPLICATED: "5" };
      assert.deepEqual(await latestBackups(), expected);

      const directory = join(site.directory, "orders");
      const [named, single] = await Promise.all([
        backup(survivorUrl, "NAMED"),
        relight("stream", "backup", "ORDERS", directory, "--server", survivorUrl, "--creds", creds),
      ]);
      assert.deepEqual([named.code, single.code], [3, 3], named.stderr + single.stderr);
      assert.match(single.stdout, /7 messages/);
      assert.deepEqual(await latestBackups(), { ...expected, NAMED: "1" });

      await publishTo(site, "SHOP/ORDERS", 1);
      await using agent = new AgentProcess(site.directory, join(site.directory, "relight.yaml"), [
        `server: ${survivorUrl}`,
        "system_creds: sys.creds",
        "all_accounts: true",
        "signing_keys: nkeys",
        "repository: repository",
        "listen: 0",
        "drill: false",
        "rpo: 24h",
        "backup: {every: 5s}",
      ]);
      await agent.says("backup");
      assert.deepEqual(await latestBackups(), { ...expected, ORDERS: "8 audit ship", NAMED: "1", SURVEYED: "1" });
      const status: StatusJson = JSON.parse((await relight("status", "-r", path, "--json")).stdout);
      assert.match(status.headline.join(" "), /Could not reach .*the meta leader/);
      const unhealthy = status.streams.filter(({ state }) => state !== "safe").map(({ stream }) => stream);
      assert.deepEqual(unhealthy, ["REMOTE", "REPLICATED"]);
    });
  }
});
