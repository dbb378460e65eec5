import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { restoreStreams } from "../../test/support/flat-restores.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { needs29, testedVersions } from "../../test/support/tested-versions.ts";
import { readBackup } from "../archive/read-backup.ts";
import { backupStream } from "../backup/stream/backup-stream.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import type { Session } from "../jetstream/session.ts";
import { directorySources } from "../source/directory-source.ts";

type Version = "2.9" | "2.14" | "2.15";

interface Case {
  readonly from?: Version;
  readonly to: Version;
  readonly stream?: object;
  readonly consumers: readonly object[];
  /** A change of the stream after its consumers were created. */
  readonly update?: object;
  /** For each restored consumer, how many of the two messages it has yet to get. */
  readonly pending: readonly number[];
  readonly says?: RegExp;
}

const queue = { retention: "workqueue" };
const memory = { storage: "memory" };
const newest = { deliver_policy: "last_per_subject", filter_subject: "s.>" };
const cases: Readonly<Record<string, Case>> = {
  "more consumers than its limit": {
    to: "2.15",
    consumers: [{}, {}],
    update: { max_consumers: 1 },
    pending: [2, 2],
    says: /max_consumers: 1 → 2/,
  },
  "a consumer that delivers to the stream": {
    to: "2.15",
    consumers: [{}, { deliver_subject: "out", filter_subject: "s.b" }],
    update: { subjects: ["s.>", "out"] },
    pending: [2],
    says: /"c1" is skipped: its deliver subject "out"/,
  },
  "a filter outside of its subjects, in memory": {
    to: "2.9",
    stream: memory,
    consumers: [{}, { filter_subject: "other" }],
    pending: [2],
    says: /"c1" is skipped: .*"other" does not/,
  },
  "a work queue with lists of filters": {
    to: "2.9",
    stream: queue,
    consumers: [{ filter_subjects: ["s.a"] }, { filter_subjects: ["s.b", "s.c"] }],
    pending: [2],
    says: /"c1" is skipped: .*other consumers' messages/,
  },
  "a work queue with filters that overlap": {
    from: "2.9",
    to: "2.15",
    stream: queue,
    pending: [0],
    says: /which a work queue does not allow/,
    consumers: [{ filter_subject: "s.*.a" }, { filter_subject: "s.b.*" }],
  },
  "limits of the largest 64-bit integer": {
    from: "2.15",
    to: "2.14",
    stream: { max_msgs: 2 ** 63 },
    consumers: [{ max_deliver: 2 ** 63 }],
    pending: [2],
  },
  "a source twice": {
    from: "2.9",
    to: "2.15",
    stream: { sources: [{ name: "X" }, { name: "X" }] },
    consumers: [],
    pending: [],
    says: /duplicate entry removed/,
  },
  "a consumer without a position": { to: "2.15", stream: memory, consumers: [newest], pending: [1] },
  "interest and a consumer without a position": {
    to: "2.15",
    stream: { ...memory, retention: "interest" },
    consumers: [newest, { filter_subject: "s.b" }],
    pending: [1, 0],
  },
};

describe("a stream that the server would refuse as it was backed up", () => {
  const servers: LocalServer[] = [];
  const sessions = new Map<string, Session>();
  before(async () => {
    for (const version of testedVersions(["2.14", "2.15"], "2.9")) {
      const server = await LocalServer.start({ version });
      servers.push(server);
      sessions.set(version, await openTestSession(server.url));
    }
  });
  after(async () => {
    for (const session of sessions.values()) await session[Symbol.asyncDispose]();
    await Promise.all(servers.map((server) => server.stop()));
  });

  for (const [title, { from = "2.14", to, stream, consumers, update, pending, says }] of Object.entries(cases)) {
    it(`is restored with ${title}`, [from, to].includes("2.9") ? needs29 : {}, async (test) => {
      const source = sessions.get(from) ?? assert.fail();
      const target = sessions.get(to) ?? assert.fail();
      test.after(() => Promise.allSettled([source, target].map(({ api }) => api.deleteStream("S"))));
      const config = { name: "S", subjects: ["s.>"], ...stream };
      await source.api.createStream(config);
      for (const [index, consumer] of consumers.entries()) {
        const own = { durable_name: `c${index}`, ack_policy: "explicit", ...consumer };
        await source.api.request(`CONSUMER.DURABLE.CREATE.S.c${index}`, { stream_name: "S", config: own });
      }
      for (const text of ["one", "two"])
        await source.api.connection.request("s.a", Buffer.from(text), { timeout: 60_000 });
      if (update) await source.api.updateStream({ ...config, ...update });
      const directory = join(servers[0]?.directory ?? assert.fail(), title);
      await backupStream(source, { stream: "S", directory, tool: "test" });
      const stored = await readBackup(directory);
      const [result] = await restoreStreams(target, {
        sources: directorySources(stored),
        ifExists: "fail",
        tool: "test",
      });
      assert.ok(result?.status === "restored", result && "error" in result ? result.error : undefined);
      if (says) assert.match([...result.plan.changes, ...result.plan.warnings].join("\n"), says);
      const restored = (await target.api.consumers("S")).consumers;
      assert.deepEqual(
        restored.map(({ num_pending }) => num_pending),
        pending,
      );
    });
  }
});
