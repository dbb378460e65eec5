import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { clusterVersions, wideClusterTests } from "../../../test/support/cluster-versions.ts";
import { compareStreams } from "../../../test/support/compare-streams.ts";
import { waitTimeoutMs } from "../../../test/support/eventually.ts";
import { RecoveryCluster } from "../../../test/support/recovery-cluster.ts";
import { ShippedSchemas } from "../../../test/support/shipped-schemas.ts";
import { isRelightError } from "../../errors.ts";
import { changeOutcomeJson } from "../../results/cluster-plan-json.ts";
import type { RecoveryOptions } from "../apply/recovery-request.ts";
import { recoveryPlaces } from "../ledger/find-ledger-path.ts";
import type { ChangeOutcome } from "./change-outcome.ts";
import { type RemoveServerRequest, removeServer } from "./remove-server.ts";

const schemas = new ShippedSchemas();

for (const version of clusterVersions("2.9", "2.10", "2.15")) {
  describe(`removeServer, nats-server ${version}`, () => {
    let at: RecoveryCluster;
    let group: readonly string[];
    let victim: string;

    before(async () => {
      at = await RecoveryCluster.start({ version, size: 4 });
      group = await at.fillReplicated("THREE", 3);
      victim = group[1] ?? "";
      await at.fillOneOn(victim, "ONE");
      await at.goodDay();
    });
    after(() => at?.[Symbol.asyncDispose]());

    async function remove(
      server: string,
      request: Partial<RemoveServerRequest> = {},
      options: RecoveryOptions = {},
    ): Promise<ChangeOutcome> {
      const wanted: RemoveServerRequest = {
        server,
        system: at.system,
        account: at.session,
        words: { released: [], restore: [], drain: [], withoutSpare: false },
        ledger: at.at("ledger.json"),
        force: false,
        dryRun: false,
        gapMs: 1_500,
        tool: "test",
        ...request,
      };
      const outcome = await removeServer(wanted, options);
      schemas.check("cluster-change", changeOutcomeJson(outcome));
      return outcome;
    }
    /** If the stopped server led a group, that group must elect a leader first. */
    async function removeSettled(server: string): Promise<ChangeOutcome> {
      for (const until = Date.now() + waitTimeoutMs; ;) {
        const outcome = await remove(server);
        if (!/leader/.test(JSON.stringify(outcome.blockers)) || Date.now() > until) return outcome;
      }
    }
    const codes = ({ blockers }: ChangeOutcome): readonly string[] => [...new Set(blockers.map(({ code }) => code))];

    it("never removes a server that answers, even by force, or an unknown server", async () => {
      for (const force of [false, true]) {
        const outcome = await remove(victim, { force });
        assert.deepEqual([outcome.status, codes(outcome)], ["refused", ["answers"]]);
      }
      await assert.rejects(
        remove("n9"),
        (error) => isRelightError(error, "USAGE") && /n1, n2, n3, n4/.test(error.hint),
      );
    });

    it("does not remove the server with a stream's last copy if no backup has it, and reports the effect on every stream", async () => {
      await at.cluster.node(victim).terminate("SIGTERM");
      await at.reconnect();
      const outcome = await removeSettled(victim);
      assert.deepEqual([outcome.status, codes(outcome)], ["refused", ["r1-uncovered"]], JSON.stringify(outcome));
      const seen = outcome.step?.evidence.join("\n") ?? "";
      assert.match(seen, /APP\/ONE: all replicas are on lost servers/);
      assert.match(seen, /the replica of APP\/THREE can move to n\d/);
    });

    it("removes a dead server if backups cover its streams, waits until the others are whole, and lists the remaining steps", async () => {
      const [contents] = await at.contents("THREE");
      const shown = await remove(victim, { backups: [at.at("all")], dryRun: true });
      assert.equal(shown.status, "planned", JSON.stringify(shown));
      const outcome = await remove(victim, { backups: [at.at("all")] });
      assert.equal(outcome.status, "done", JSON.stringify(outcome));
      assert.match(outcome.summary, /verified in [\d.]+ s/);
      assert.match(outcome.left.join("\n"), /restore: [^\n]*APP\/ONE[\s\S]*relight cluster apply --gone/);
      const { cluster } = await at.session.api.streamInfo("THREE");
      assert.ok(
        cluster?.replicas?.length === 2 && cluster.replicas.every(({ current, name }) => current && name !== victim),
      );
      const [now] = await at.contents("THREE");
      assert.ok(contents && now);
      assert.deepEqual(compareStreams(contents, now), []);
      const again = await remove(victim);
      assert.equal(again.status, "nothing", JSON.stringify(again));
    });

    it("leaves streams with a replica too few only if the operator accepts it", {
      skip: !wideClusterTests && "npm run test:full",
    }, async () => {
      const recovered = await at.recover({ gone: [victim] }, { backups: [at.at("all")] });
      assert.equal(recovered.status, "recovered", JSON.stringify(recovered));
      const { cluster } = await at.session.api.streamInfo("ONE");
      const next = group.find((name) => name !== victim && name !== cluster?.leader) ?? "";
      await at.cluster.node(next).terminate("SIGTERM");
      await at.reconnect();
      const refused = await removeSettled(next);
      assert.deepEqual([refused.status, codes(refused)], ["refused", ["comes-first"]]);
      assert.match(refused.blockers[0]?.text ?? "", /"add server capacity" must run first/);
      const { lock } = recoveryPlaces(at.at("ledger.json"));
      const locked: boolean[] = [];
      const onEvent: RecoveryOptions["onEvent"] = ({ kind }) => {
        if (kind === "step-begun" || kind === "step-ended") locked.push(existsSync(lock));
      };
      const forced = await remove(next, { force: true }, { onEvent });
      assert.deepEqual([forced.status, forced.forced], ["done", true], JSON.stringify(forced));
      assert.deepEqual(locked, [true, true], "nobody else may begin a recovery meanwhile");
      const info = await at.session.api.streamInfo("THREE");
      assert.equal(info.cluster?.replicas?.length, 1);
      assert.equal(info.state.messages, 400);
    });

    it("refuses without a meta leader, also by force, because nobody lists the members", async () => {
      const answer = await at.system.request("$SYS.REQ.SERVER.PING.JSZ", '{"leader_only":true}', {
        timeout: waitTimeoutMs,
      });
      const leader = answer.json<{ server: { name: string } }>().server.name;
      const running = at.cluster.servers.filter((node) => node.running);
      const survivor = running.find(({ name }) => name !== leader);
      for (const node of running) if (node !== survivor) await node.terminate("SIGKILL");
      await at.reconnect();
      const outcome = await remove(leader, { force: true });
      assert.deepEqual([outcome.status, outcome.forced], ["refused", false], JSON.stringify(outcome));
    });
  });
}
