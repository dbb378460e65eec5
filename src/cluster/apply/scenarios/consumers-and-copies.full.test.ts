/** What depends on a stream: consumers with a single replica, mirrors and sources. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { assertRecovered, stepsDone } from "../../../../test/support/cluster-harness/recovery-outcome.ts";
import { RecoveryScene } from "../../../../test/support/cluster-harness/recovery-scene.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { restoreStreams } from "../../../../test/support/flat-restores.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { publishAll } from "../../../../test/support/publish.ts";
import { fetchMessages } from "../../../../test/support/pull.ts";
import type { StreamFacts } from "../../../../test/support/stream-info.ts";
import { createConsumer } from "../../../../test/support/stream-setup.ts";
import { readBackup } from "../../../archive/read-backup.ts";
import type { StreamConfig } from "../../../jetstream/api-types.ts";
import { directorySources } from "../../../source/directory-source.ts";
import { recoveryPlaces } from "../../ledger/find-ledger-path.ts";

interface ConsumerFacts {
  readonly delivered: { readonly stream_seq: number };
  readonly ack_floor: { readonly stream_seq: number };
  readonly cluster: { readonly leader?: string };
}

/** `relight stream restore <the backup of back-up-first> --if-exists replace`. */
async function restoreFrom(scene: RecoveryScene, stream: string, sources?: readonly object[]): Promise<void> {
  const { newBackups } = recoveryPlaces(scene.ledger);
  const made = readdirSync(newBackups).filter((name) => name.startsWith(`${stream}.back-up-first-`));
  assert.equal(made.length, 1, made.join(", "));
  await using connections = await scene.open();
  const config = { ...(await connections.session.api.streamInfo(stream)).config, sources } as unknown as StreamConfig;
  const [result] = await restoreStreams(connections.session, {
    sources: directorySources(await readBackup(join(newBackups, made[0] ?? ""))),
    ifExists: "replace",
    ...(sources === undefined ? {} : { config }),
    tool: "relight test",
    safetyDirectory: join(scene.directory, "safety"),
  });
  assert.equal(result?.status, "restored", JSON.stringify(result));
}

/** Waits until the stream has received nothing for two seconds. */
async function settled(scene: RecoveryScene, stream: string): Promise<StreamFacts> {
  const nc = await scene.connect();
  const read = (): Promise<StreamFacts> => jsRequest<StreamFacts>(nc, `STREAM.INFO.${stream}`);
  for (let before = await read(); ;) {
    await new Promise((resolve) => setTimeout(resolve, 2_000));
    const now = await read();
    if (now.state.last_seq === before.state.last_seq && now.state.messages > 300) return now;
    before = now;
  }
}

for (const version of ["2.10", "2.15"]) {
  describe(`consumers and copies of a stream in a cluster of ${version}`, () => {
    it("a consumer with one replica of an R3 stream gets a leader again, and a reset position is reported", async () => {
      await using scene = await RecoveryScene.start({ version });
      await scene.load({ name: "THREE", num_replicas: 3 });
      const nc = await scene.connect();
      await createConsumer(nc, "THREE", { durable_name: "single", num_replicas: 1, ack_policy: "explicit" });
      for (const { reply } of await fetchMessages(nc, "THREE", "single", 30)) await nc.request(reply, "+ACK");
      const facts = async (): Promise<ConsumerFacts> => {
        const connection = await scene.connect();
        return await jsRequest<ConsumerFacts>(connection, "CONSUMER.INFO.THREE.single");
      };
      while ((await facts()).ack_floor.stream_seq < 30) await new Promise((resolve) => setTimeout(resolve, 50));
      const dead = (await facts()).cluster.leader ?? "";
      await scene.loseAfterBackup(dead);
      // An archive of a version up to 2.14 may lack it, but the backup has it.
      const manifest = JSON.parse(readFileSync(join(scene.directory, "backup-1", "THREE", "relight.json"), "utf8")) as {
        readonly consumers: readonly { readonly name: string; readonly ack_floor: { readonly stream_seq: number } }[];
      };
      const saved = manifest.consumers.find(({ name }) => name === "single");
      assert.equal(saved?.ack_floor.stream_seq, 30);
      const outcome = await scene.recover({ gone: [dead] }, { earlier: await scene.missed(dead) });
      assert.ok(stepsDone(outcome).includes(`peer-remove:${dead}`), outcome.summary);
      await scene.assertSame("THREE", {
        missingConsumers: ({ name }) => name === "single",
        consumerState: [
          "delivered.consumer_seq",
          "delivered.stream_seq",
          "ack_floor.consumer_seq",
          "ack_floor.stream_seq",
          "num_pending",
          "num_ack_pending",
          "num_redelivered",
        ],
      });
      const after = await facts();
      assert.notEqual(after.cluster.leader ?? "", "");
      if (after.ack_floor.stream_seq < 30) {
        const said = outcome.left.map(({ text, hint }) => `${text} ${hint}`).join("\n");
        assert.match(said, /single/);
        assert.match(said, /opt_start_seq 31/);
      } else assertRecovered(outcome);
    });

    for (const kind of ["mirror", "sources"] as const)
      it(`a lost copy (${kind}) gets back what its origin no longer has`, async () => {
        await using scene = await RecoveryScene.start({ version });
        await scene.load({ name: "ORIGIN", num_replicas: 3 });
        const link = kind === "mirror" ? { mirror: { name: "ORIGIN" } } : { sources: [{ name: "ORIGIN" }] };
        await scene.load({ name: "COPY", num_replicas: 1, ...link });
        const nc = await scene.connect();
        const info = (name: string) => jsRequest<StreamFacts>(nc, `STREAM.INFO.${name}`);
        await eventually(async () => assert.equal((await info("COPY")).state.messages, 300));
        await createConsumer(nc, "COPY", { durable_name: "work" });
        await jsRequest(nc, "STREAM.UPDATE.ORIGIN", { ...(await info("ORIGIN")).config, max_msgs: 5 });
        const [dead = ""] = await scene.homes("COPY");
        await scene.loseAfterBackup(dead);
        const outcome = await scene.recover({ gone: [dead] }, { earlier: await scene.missed(dead) });
        assert.ok(stepsDone(outcome).includes("restore:APP/COPY"), outcome.summary);
        const { state } = await jsRequest<StreamFacts>(await scene.connect(), "STREAM.INFO.COPY");
        assert.equal(state.messages, 300);
        assert.deepEqual(
          outcome.left.map(({ step }) => step),
          ["ask:repeats:APP/COPY"],
        );
      });

    it("the mirror and sources of a lost R1 are backed up first, and a person is asked to check them", async () => {
      await using scene = await RecoveryScene.start({ version });
      await scene.load({ name: "ORIGIN", num_replicas: 1 });
      const [dead = ""] = await scene.homes("ORIGIN");
      await scene.load({ name: "MIRROR", num_replicas: 3, mirror: { name: "ORIGIN" } });
      await scene.load({ name: "COPY", num_replicas: 3, sources: [{ name: "ORIGIN" }] });
      const nc = await scene.connect();
      for (const name of ["MIRROR", "COPY"]) {
        const held = async (): Promise<number> =>
          (await jsRequest<StreamFacts>(nc, `STREAM.INFO.${name}`)).state.messages;
        while ((await held()) < 300) await new Promise((resolve) => setTimeout(resolve, 50));
      }
      await scene.cluster.add();
      await scene.cluster.ready();
      await scene.remember();
      // A typical backup: only the origin, without the mirror.
      await scene.backUp("ORIGIN");
      await scene.cluster.node(dead).terminate("SIGTERM");
      const outcome = await scene.recover({ gone: [dead] }, { earlier: await scene.missed(dead) });
      const done = stepsDone(outcome);
      for (const copy of ["MIRROR", "COPY"]) {
        assert.ok(done.indexOf(`back-up-first:APP/${copy}`) >= 0, `${outcome.summary} ${done.join(", ")}`);
        assert.ok(done.indexOf(`back-up-first:APP/${copy}`) < done.indexOf(`peer-remove:${dead}`), done.join(", "));
      }
      assert.ok(done.includes("restore:APP/ORIGIN"), `${outcome.summary} ${done.join(", ")}`);
      assert.ok(
        outcome.left.some(({ step }) => step === "ask:flow:APP/MIRROR"),
        JSON.stringify(outcome.left),
      );
      await scene.assertRestored("ORIGIN");
      // As advised, restores each copy from its own backup. It is then as before, and receives each later message once.
      const hint = outcome.left.find(({ step }) => step === "ask:flow:APP/COPY")?.hint ?? "";
      const anew = /opt_start_seq/.test(hint);
      assert.equal(anew, version === "2.15", hint);
      await restoreFrom(scene, "MIRROR");
      await scene.assertRestored("MIRROR");
      await restoreFrom(scene, "COPY", anew ? [{ name: "ORIGIN", opt_start_seq: 301 }] : undefined);
      await scene.assertSame("COPY", anew ? { streamConfig: ["sources"] } : {});
      await publishAll(await scene.connect(), [{ subject: "origin.a", payload: "later" }]);
      for (const copy of ["MIRROR", "COPY"]) {
        const { state } = await settled(scene, copy);
        assert.deepEqual([state.messages, state.last_seq], [301, 301], copy);
      }
    });
  });
}
