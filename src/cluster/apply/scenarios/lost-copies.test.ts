/** A lost mirror fills up again by itself, so only the removal of its server knows that it was lost. */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { RecoveryScene } from "../../../../test/support/cluster-harness/recovery-scene.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { runKilled } from "../../../../test/support/run-killed.ts";
import type { StreamFacts } from "../../../../test/support/stream-info.ts";
import { isLong } from "../../../../test/support/tested-versions.ts";
import { removeServer } from "../../change/remove-server.ts";
import { noWords } from "../../plan/plan-request.ts";
import { recoverCluster } from "../recover-cluster.ts";

const isFilled = (scene: RecoveryScene): Promise<void> =>
  eventually(async () => {
    const { state } = await jsRequest<StreamFacts>(await scene.connect(), "STREAM.INFO.COPY");
    assert.equal(state.messages, 300);
  });

/** Stops the only server of a mirror. Returns its name. */
async function loseMirror(scene: RecoveryScene): Promise<string> {
  await scene.load({ name: "ORIGIN", num_replicas: 3 });
  await scene.load({ name: "COPY", num_replicas: 1, mirror: { name: "ORIGIN" } });
  await isFilled(scene);
  const [dead = ""] = await scene.homes("COPY");
  await scene.loseAfterBackup(dead);
  return dead;
}

async function leftByNextRun(scene: RecoveryScene, dead: string): Promise<readonly (string | null)[]> {
  await isFilled(scene);
  const { left } = await scene.recover({ gone: [dead] });
  return left.map(({ step }) => step);
}

describe("a mirror that loses its last replica", () => {
  it("CA-23: is reported once, by the next run, if the one that removed its server was killed", async () => {
    await using scene = await RecoveryScene.start({ version: "2.15" });
    const dead = await loseMirror(scene);
    const earlier = join(scene.directory, "earlier.json");
    await writeFile(earlier, JSON.stringify(await scene.missed(dead)));
    const { signal, stdout, stderr } = await runKilled({
      url: scene.urls.join(","),
      gone: [dead],
      ledger: scene.ledger,
      backups: join(scene.directory, "backup-1"),
      earlier,
      killAt: { request: "SERVER.REMOVE", when: "after" },
    });
    assert.equal(signal, "SIGKILL", stdout + stderr);
    await using connections = await scene.open();
    const request = {
      system: connections.system,
      account: connections.session,
      words: noWords,
      ledger: scene.ledger,
      tool: "relight test",
    };
    // Nobody may have read what an interrupted run printed.
    assert.equal((await recoverCluster(request, { signal: AbortSignal.abort() })).status, "cancelled");
    assert.deepEqual(await leftByNextRun(scene, dead), ["ask:repeats:APP/COPY"]);
    assert.deepEqual(await leftByNextRun(scene, dead), []);
  });

  it("is named by server raft peer-remove, before the removal and after it", {
    skip: !isLong && "npm run test:full",
  }, async () => {
    await using scene = await RecoveryScene.start({ version: "2.15" });
    const dead = await loseMirror(scene);
    const earlier = await scene.missed(dead);
    await using connections = await scene.open();
    const outcome = await eventually(async () => {
      const tried = await removeServer({
        server: dead,
        system: connections.system,
        account: connections.session,
        words: noWords,
        backups: [join(scene.directory, "backup-1")],
        ledger: scene.ledger,
        earlier,
        force: false,
        dryRun: false,
        tool: "relight test",
      });
      // The removal is refused until the origin has a leader again.
      assert.notEqual(tried.status, "refused", tried.summary);
      return tried;
    });
    assert.match(outcome.step?.risk ?? "", /^stop the consumer applications of APP\/COPY first/);
    assert.match(outcome.left[0] ?? "", /^APP\/COPY was lost/, outcome.summary);
    assert.deepEqual(await leftByNextRun(scene, dead), []);
  });
});
