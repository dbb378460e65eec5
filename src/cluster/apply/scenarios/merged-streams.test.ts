/** Lost streams whose applications kept running: they published, made streams and consumers again, and mirrored. */

import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RawBucket } from "../../../../test/support/bucket-clients.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import type { KillPoint } from "../../../../test/support/killed-recovery.ts";
import { RecoveryCluster } from "../../../../test/support/recovery-cluster.ts";
import { runRelight } from "../../../../test/support/relight-process.ts";
import { runKilled, Watcher } from "../../../../test/support/run-killed.ts";
import { createConsumer, createStream } from "../../../../test/support/stream-setup.ts";
import { isLong, testedCases, testedVersions, widens } from "../../../../test/support/tested-versions.ts";
import { UndoScene } from "../../../../test/support/undo-scene.ts";
import { watchedStore } from "../../../../test/support/watched-store.ts";
import { backupToRepository } from "../../../backup/repository/backup-to-repository.ts";
import { backupStream } from "../../../backup/stream/backup-stream.ts";
import { RelightError } from "../../../errors.ts";
import { Repository } from "../../../repository/repository.ts";
import { DiskStore } from "../../../repository/store/disk/disk-store.ts";
import { recoveryPlaces } from "../../ledger/find-ledger-path.ts";
import { changeLedgerFile } from "../../ledger/ledger-file.ts";
import { notePendingRestores, withMeanwhile } from "../../state/pending-restores.ts";
import type { RecoveryOutcome } from "../recovery-request.ts";

/** Streams with 100 messages each, in a repository and in the ledger. */
async function goodDay(on: RecoveryCluster, names: readonly string[], config: Record<string, unknown> = {}) {
  const repository = await Repository.init(new DiskStore(on.at("repository")), undefined);
  const scenes = names.map((name) => new UndoScene(name, on.session, repository));
  const texts = new Map<UndoScene, string[]>();
  const publish = async (scene: UndoScene, count: number): Promise<void> =>
    void texts.set(scene, [...(texts.get(scene) ?? []), ...(await scene.publish(count))]);
  for (const scene of scenes) {
    await createStream(on.nc, { name: scene.name, subjects: [`${scene.name}.>`], ...config });
    await publish(scene, 100);
  }
  const backUp = () => backupToRepository(repository, on.session, { tool: "test" });
  await backUp();
  await on.goodDay();
  const assertAll = async (): Promise<void> => {
    for (const scene of scenes) {
      const acknowledged = (await scene.texts()).filter((text) => !scene.unanswered.has(text));
      assert.deepEqual(acknowledged, texts.get(scene), scene.name);
    }
  };
  return { repository, scenes, texts, publish, backUp, assertAll };
}

const told = ({ summary, left, steps }: RecoveryOutcome): string => JSON.stringify([summary, left, steps], null, 1);
const textOf = ({ text }: { readonly text: string }): string => text;

function madeBackups(on: RecoveryCluster): readonly string[] {
  const { newBackups } = recoveryPlaces(on.at("ledger.json"));
  return existsSync(newBackups) ? readdirSync(newBackups) : [];
}

for (const version of testedVersions(["2.15"], "2.10")) {
  describe(`a recovery of streams that are in use, on ${version}`, () => {
    for (const how of testedCases(["--if-exists"], "--restore")) {
      it(`CA-20: ${how} merges streams that were created again`, async () => {
        await using on = await RecoveryCluster.start({ version, size: 3 });
        const names = ["AFTER", "BEFORE", "EMPTY", "TWICE", "SEEN", "BUSY", "MIXED"];
        await createStream(on.nc, { name: "QUIET", subjects: ["quiet"] });
        let bucket = await RawBucket.create(on.nc, "conf");
        await bucket.putAll({ old: "1", both: "1", third: "1" });
        const { scenes, texts, publish, backUp, assertAll } = await goodDay(on, names);
        const [after, before, empty, twice, seen, busy, mixed] = scenes as [UndoScene, ...UndoScene[]];
        assert.ok(before && empty && twice && seen && busy && mixed);
        for (const scene of [before, empty, twice]) await scene.createAgain();
        for (const scene of [before, twice]) await publish(scene, 20);
        await backUp();
        await twice.createAgain();
        await publish(twice, 5);
        await backUp();
        await on.session.api.deleteStream("SEEN");
        await on.goodDay("seen");
        await seen.create();
        for (const scene of [after, busy]) await scene.createAgain();
        for (const scene of [after, seen]) await publish(scene, 20);
        for (const { name } of [after, empty]) await createConsumer(on.nc, name, { durable_name: "since" });
        await on.session.api.deleteStream("KV_conf");
        bucket = await RawBucket.create(on.nc, "conf");
        await bucket.put("both", "2");
        const { created } = await on.session.api.streamInfo("KV_conf");

        // A stream with sources is saved and deleted before its restore.
        await mixed.createAgain({ sources: [{ name: "QUIET" }] });
        await publish(mixed, 20);

        const words = how === "--restore" ? [...names, "KV_conf"].map((name) => `APP/${name}`) : ["merge"];
        const flags = ["-s", on.cluster.url, "--system-user", "sys", "--system-password", "sys", "--yes"];
        flags.push("--explain");
        const places = ["-r", on.at("repository"), "--ledger", on.at("ledger.json")];
        // The recovery takes a minute, and each message is read back with a request of its own.
        const stop = busy.keepPublishing(isLong ? 2 : 25);
        const run = await runRelight(on.directory, ["cluster", "apply", how, ...words, ...flags, ...places]);
        texts.get(busy)?.push(...(await stop()).map(textOf));
        assert.equal(run.code, 0, run.stdout + run.stderr);
        await assertAll();
        assert.match(run.stdout, /100 messages\. The restore will keep 20 existing messages and 1 newer consumer/);
        assert.deepEqual(await after.consumeAll("since", 120), texts.get(after));
        assert.deepEqual(await empty.consumeAll("since", 100), texts.get(empty));
        assert.equal((await on.homes("AFTER")).length, 3);
        assert.deepEqual(madeBackups(on), [], "nothing is in clear");
        assert.deepEqual(await bucket.values(), { old: "1", both: "2", third: "1" });
        assert.equal((await on.session.api.streamInfo("KV_conf")).created, created, "the bucket was not deleted");
      });
    }

    it(
      "CA-20: goes on if a controller creates a stream again, and the repository can only be read",
      widens,
      async () => {
        await using on = await RecoveryCluster.start({ version, size: 3 });
        const { scenes, texts, publish, assertAll } = await goodDay(on, ["STUB", "USED", "GONE"]);
        const [stub, used, gone] = scenes as [UndoScene, UndoScene, UndoScene];
        await stub.createAgain();
        await used.createAgain();
        await publish(used, 20);
        await on.session.api.deleteStream("GONE");
        const store = watchedStore(new DiskStore(on.at("repository")), ({ kind }, work) =>
          kind === "put" || kind === "delete" ? Promise.reject(new RelightError("FILE_SYSTEM", "read-only")) : work(),
        );
        const repository = await Repository.open(store, {});
        const restore = scenes.map(({ name }) => `APP/${name}`);
        const refused = await on.recover({ restore }, { repository });
        assert.deepEqual([refused.status, refused.steps], ["left", []], told(refused));
        assert.match(refused.left.map(({ hint }) => hint).join("\n"), /--safety-dir/);
        const controlled = new Set([stub, used]);
        const stops = new Map<UndoScene, ReturnType<UndoScene["keepPublishing"]>>();
        let isOver = false;
        const controller = (async () => {
          for (let round = 0; !isOver && round < 5_000; round++, await sleep(100)) {
            for (const scene of controlled) {
              const config = { name: scene.name, subjects: [`${scene.name}.>`] };
              const exists = await on.session.api.findStream(scene.name).catch(() => true);
              if (exists) continue;
              await on.nc.request(`$JS.API.STREAM.CREATE.${scene.name}`, JSON.stringify(config)).catch(() => {});
              if (!stops.has(scene)) stops.set(scene, scene.keepPublishing());
            }
          }
        })();
        const outcome = await on
          .recover(
            { restore },
            { repository, choices: { safetyDirectory: on.at("safety") } },
            {
              onEvent: (event) =>
                void (event.kind === "step-begun" && event.step.id === "restore:APP/GONE" && controlled.add(gone)),
            },
          )
          .finally(async () => {
            isOver = true;
            await controller;
            for (const [scene, stop] of stops) texts.get(scene)?.push(...(await stop()).map(textOf));
          });
        assert.equal(outcome.status, "recovered", told(outcome));
        assert.ok((texts.get(stub)?.length ?? 0) > 100, "the controller's stream took messages");
        await assertAll();
        assert.ok(readdirSync(on.at("safety")).some((name) => name.startsWith("USED.meanwhile-")));
      },
    );

    it("CA-21: takes the 30 messages that only a mirror has, and the mirror follows", async () => {
      await using on = await RecoveryCluster.start({ version, size: 4 });
      const { repository, scenes, publish, texts } = await goodDay(on, ["ORDERS"]);
      const orders = scenes[0] as UndoScene;
      await createStream(on.nc, { name: "COPY", mirror: { name: "ORDERS" }, num_replicas: 3 });
      await publish(orders, 30);
      const copy = (): UndoScene => new UndoScene("COPY", on.session, repository);
      await eventually(async () => assert.equal((await copy().texts()).length, 130));
      const before = await orders.stored();
      const [home = ""] = await on.homes("ORDERS");
      await on.cluster.wipe(home);
      await on.reconnect();
      await on.elected("COPY");
      const outcome = await on.recover({ gone: [home] }, { repository });
      assert.deepEqual(outcome.failed, [], told(outcome));
      const restored = new UndoScene("ORDERS", on.session, repository);
      assert.deepEqual(await restored.stored(), before, told(outcome));
      const later = await restored.publish(5);
      await eventually(async () => assert.deepEqual(await copy().texts(), [...(texts.get(orders) ?? []), ...later]));
      assert.deepEqual(await copy().stored(), await restored.stored());
    });

    for (const from of testedCases(["a repository"], "a directory")) {
      it(`CA-01: takes messages again after a kill in the middle of a merge from ${from}`, widens, async () => {
        await using on = await RecoveryCluster.start({ version, size: 4 });
        const { repository, texts } = await goodDay(on, ["ORDERS"]);
        const [home = ""] = await on.homes("ORDERS");
        await on.cluster.wipe(home);
        await on.reconnect();
        await on.elected();
        await using watcher = new Watcher(on);
        const url = on.cluster.servers.flatMap(({ running, url }) => (running ? [url] : [])).join(",");
        const isLocal = from === "a directory";
        const given = isLocal ? { backups: [on.at("all")] } : { repository };
        const named = isLocal ? { backups: on.at("all") } : { repository: on.at("repository") };
        const places = { url, gone: [home], ledger: on.at("ledger.json"), ...named };
        const kill = async (killAt: KillPoint): Promise<void> => {
          const { signal, stdout, stderr } = await runKilled({ ...places, earlier: await watcher.old(), killAt });
          assert.equal(signal, "SIGKILL", JSON.stringify(killAt) + stdout + stderr);
        };
        await kill({ event: "step-ended", step: "peer-remove:" });
        await on.elected("ORDERS");
        const orders = new UndoScene("ORDERS", on.session, repository);
        const newer = await orders.publish(20);
        await kill({ event: "progress", step: "restore:", text: "waiting for the server to create" });
        const outcome = await on.recover({ gone: [home] }, given);
        assert.equal(outcome.status, "recovered", told(outcome));
        newer.push(...(await orders.publish(1)));
        assert.deepEqual(await orders.texts(), [...[...texts.values()].flat(), ...newer]);
      });
    }

    it("CA-22: finishes what an earlier release left: a blocked stub, and one that it had saved and deleted", async () => {
      await using on = await RecoveryCluster.start({ version, size: 3 });
      const { scenes, publish, assertAll } = await goodDay(on, ["BLOCKED", "SAVED", "DELETED"]);
      const { api } = on.session;
      for (const scene of scenes) {
        const stream = scene.name;
        const { created, state } = await api.streamInfo(stream);
        const backup = { backup: on.at(`all/${stream}`), created, takenAt: state.last_ts, lastSeq: 100, messages: 100 };
        const given = { account: "APP", stream, backup, lacks: null };
        const since = new Date().toISOString();
        await changeLedgerFile(on.at("ledger.json"), (known) =>
          notePendingRestores(known, [given], "n4 was removed", since),
        );
        await scene.createAgain();
        await publish(scene, 20);
        const info = await api.updateStream({
          ...(await api.streamInfo(stream)).config,
          subjects: [`_relight.aside.${stream}`],
        });
        if (stream === "BLOCKED") continue;
        const directory = on.at(`${stream}.meanwhile`);
        await backupStream(on.session, { stream, directory, tool: "test" });
        const aside = { backup: directory, messages: 20, lastSeq: 20, firstTime: info.state.first_ts };
        await changeLedgerFile(on.at("ledger.json"), (known) => withMeanwhile(known, given, aside));
        if (stream === "DELETED") await api.deleteStream(stream);
      }
      const outcome = await on.recover({}, { backups: [on.at("all")] });
      assert.equal(outcome.status, "recovered", told(outcome));
      for (const scene of scenes) await publish(scene, 1);
      await assertAll();
    });
  });
}
