import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BackupScene } from "../../../test/support/backup-scene.ts";
import type { FakeStream, ReadableServer } from "../../../test/support/readable-server.ts";
import { releaseStream } from "../../maintenance/release/release-stream.ts";
import { streamNotices } from "../../repository/losses/open-findings.ts";

function rollBack(stream: FakeStream, lastSequence: number): void {
  stream.messages.splice(lastSequence);
  Object.assign(stream, { lastSequence, lastTime: stream.messages.at(-1)?.time });
}

type Case = readonly [finding: string | undefined, change: (server: ReadableServer) => void, maxMessages?: number];

const cases: Readonly<Record<string, Case>> = {
  "a rollback to the backup before": ["went-back", (server) => rollBack(server.stream("S"), 10)],
  "a rollback whose sequences were reused": [
    "went-back",
    (server) => {
      rollBack(server.stream("S"), 25);
      server.publish("S", 30);
    },
  ],
  "a purge of its new messages": ["messages-lost", (server) => server.stream("S").messages.splice(10, 20)],
  "new messages": [undefined, (server) => server.publish("S", 5)],
  "a single deletion": [undefined, (server) => server.stream("S").messages.splice(20, 1)],
  "the work of a limit": [
    undefined,
    (server) => {
      server.publish("S", 30);
      server.purge("S", 30);
    },
    40,
  ],
};

describe("after a backup that has become unreadable", () => {
  for (const [name, [finding, change, max_msgs = -1]] of Object.entries(cases)) {
    it(`${name} is ${finding ? "a" : "no"} loss`, async () => {
      using scene = await BackupScene.start({ S: { max_msgs } });
      scene.server.publish("S", 30);
      await scene.backUp();
      const { record, takenAt } = scene.entry();
      await scene.corruptPack(record.pack);
      change(scene.server);
      assert.deepEqual(await scene.backUp(), finding ? [`APP/S ${finding}`] : []);
      assert.deepEqual(await scene.backUp(), []);
      assert.deepEqual(
        [scene.entry().beforeLosses ?? [], await scene.pins()],
        finding ? [[takenAt], [takenAt]] : [[], []],
      );
    });
  }

  const uncomparable = {
    "a queue": { retention: "workqueue" },
    "a stream with a limit per subject": { max_msgs_per_subject: 100 },
    "a stream with TTLs": { allow_msg_ttl: true },
  } as const;
  for (const [name, config] of Object.entries(uncomparable)) {
    it(`${name} that lacks some of its messages has a warning until it is released`, async () => {
      using scene = await BackupScene.start({ S: config, INTACT: config });
      for (const stream of ["S", "INTACT"]) scene.server.publish(stream, 30);
      await scene.backUp();
      await scene.corruptPack(scene.entry().record.pack);
      scene.server.stream("S").messages.splice(10, 20);
      const warned = (): string[] =>
        ["S", "INTACT"].flatMap((stream) =>
          streamNotices(scene.entry(stream), scene.entry(stream).findings ?? [])
            .filter(({ kind, severity }) => kind === "uncompared" && severity === "warning")
            .map(({ text }) => text),
        );
      for (let run = 0; run < 2; run++) {
        assert.deepEqual(await scene.backUp(), []);
        assert.match(String(warned()), /^APP\/S could not be checked for data loss, because [^,]*$/);
      }
      await releaseStream(scene.repository, "S", { tool: "test" });
      await scene.backUp();
      assert.deepEqual(warned(), []);
    });
  }
});
