/** Backs up and restores every kind of stream with one and three replicas, on clusters of three servers. */

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { LocalCluster } from "../../src/drill/servers/local-cluster.ts";
import { waitTimeoutMs } from "../support/eventually.ts";
import { type BackedUpAccount, backUpAccount, deleteAccount } from "../support/matrix/backed-up-account.ts";
import { settleCluster, stepDownAll } from "../support/matrix/clustered-streams.ts";
import { differencesOf, restoreAccount, unexpectedOutcome } from "../support/matrix/restored-account.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { createStreamKinds, kindsFor } from "../support/stream-kinds.ts";
import { isLong } from "../support/tested-versions.ts";

/** Kinds that differ in a cluster, because of consumers, gaps or replication. The others run in test:full. */
const chosen = "headers empty purged gaps key-value work-queue interest consumers memory multi-block".split(" ");

for (const version of isLong ? ["2.10", "2.12", "2.14", "2.15"] : ["2.15"]) {
  describe(`streams in a cluster of nats-server ${version}`, () => {
    // In a cluster a restored stream has a new creation time, so 2.15 copies everything from it again after a change of
    // the leader. The plan warns of it; restored-sources.test.ts has more.
    const copiesAgain = (kind: string, replicas: number): boolean =>
      kind === "sources" && version === "2.15" && replicas > 1;
    let directory: string;
    let cluster: LocalCluster;
    let nc: NatsConnection;

    // Each run has its own cluster: after a deletion, 2.10 may not remove messages from a work queue of the same name.
    beforeEach(async () => {
      directory = await mkdtemp(join(tmpdir(), "relight-matrix-"));
      cluster = await LocalCluster.start({ version, maxPayload: isLong ? 16 * 1024 * 1024 : undefined });
      nc = await connect({ servers: [...cluster.urls] });
    });
    afterEach(async () => {
      await nc?.close();
      await cluster?.stop();
      await rm(directory, { recursive: true, force: true });
    });

    for (const replicas of isLong ? [1, 3] : [3]) {
      it(`are restored with ${replicas} of ${replicas} replicas and the same messages`, async (t) => {
        const kinds = kindsFor(nc, { replicas }).filter(({ name }) =>
          isLong ? !copiesAgain(name, replicas) : chosen.includes(name),
        );
        const created = await createStreamKinds(nc, kinds, { replicas });
        await settleCluster(nc, replicas);
        await using session = await openTestSession(cluster.url);
        const account: BackedUpAccount = await backUpAccount(session, nc, created, join(directory, `${replicas}`));
        await deleteAccount(session, created);

        const results = await restoreAccount(session, account);
        const wrong = account.streams.map(({ name }) => unexpectedOutcome(name, results.get(name), "restored"));
        assert.deepEqual(
          wrong.filter((line) => line !== undefined),
          [],
        );
        await settleCluster(nc, replicas);
        const pair = { from: cluster.version, to: cluster.version, clustered: true };
        // Seen once in 27 runs: consumers of a work queue had num_pending 0 instead of 180. If that does not settle by
        // itself, messages may not be delivered, and the test fails.
        const waited = Date.now();
        let differences = await differencesOf(nc, account.streams, pair);
        const first = differences;
        for (; differences !== "" && Date.now() - waited < waitTimeoutMs; await sleep(500)) {
          differences = await differencesOf(nc, account.streams, pair);
        }
        if (first !== "")
          t.diagnostic(`after ${Date.now() - waited} ms ${differences === "" ? "gone" : "still there"}: ${first}`);
        assert.equal(differences, "");

        if (replicas > 1) {
          // Another replica answers now, with its own copy.
          await stepDownAll(nc);
          assert.equal(await differencesOf(nc, account.streams, pair), "", "after another replica became the leader");
        }
      });
    }
  });
}
