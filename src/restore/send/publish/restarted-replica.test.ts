/** A memory replica that restarts gets its messages from the leader's Raft log, and applies the final configuration to them. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { askLeader } from "../../../../test/support/ask-leader.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { restoreStreams } from "../../../../test/support/flat-restores.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { openTestSession } from "../../../../test/support/open-test-session.ts";
import { publishAll } from "../../../../test/support/publish.ts";
import { answer, fetchMessages } from "../../../../test/support/pull.ts";
import { createConsumer, createStream, deleteMessage } from "../../../../test/support/stream-setup.ts";
import { testedCases, widens } from "../../../../test/support/tested-versions.ts";
import { readBackup } from "../../../archive/read-backup.ts";
import { backupStream } from "../../../backup/stream/backup-stream.ts";
import { LocalCluster } from "../../../drill/servers/local-cluster.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import type { Session } from "../../../jetstream/session.ts";
import { directorySources } from "../../../source/directory-source.ts";

const tool = "relight test";
const quick = { timeout: 2_000 };

interface Kind {
  readonly name: string;
  readonly settings?: object;
  /** The deliver policy of a consumer that has finished two messages. With `new`, every version republishes. */
  readonly policy?: "new" | "all";
  /** Applied once the stream has its messages. */
  readonly update?: object;
}

const kinds = testedCases<Kind>(
  [{ name: "LIMITS", policy: "new" }],
  { name: "QUEUE", settings: { retention: "workqueue" }, policy: "all" },
  { name: "INTEREST", settings: { retention: "interest" }, policy: "new" },
  { name: "KV_BUCKET", settings: { max_msgs_per_subject: 1, allow_rollup_hdrs: true } },
  // In a replay, the fillers of its gaps would evict messages.
  { name: "FULL", update: { max_msgs: 8 } },
  { name: "SEALED", update: { sealed: true } },
);

async function readMessages(nc: NatsConnection, stream: string): Promise<string[]> {
  const { messages } = await askLeader(nc, stream, quick.timeout);
  return messages.map(({ seq, subject, data }) => `${seq} ${subject} ${data}`);
}

/** Backs up and deletes a stream with gaps in its middle and at its end. Returns its messages. */
async function loseStream(session: Session, directory: string, kind: Kind): Promise<string[]> {
  const { api } = session;
  const { connection: nc } = api;
  const { name, settings, policy, update } = kind;
  await createStream(nc, { name, subjects: [`${name}.>`], storage: "memory", ...settings }, { replicas: 3 });
  if (policy) await createConsumer(nc, name, { durable_name: "reader", deliver_policy: policy });
  await publishAll(
    nc,
    Array.from({ length: 10 }, (_, i) => ({ subject: `${name}.${i}`, payload: `message ${i}` })),
  );
  for (const sequence of [5, 10]) await deleteMessage(nc, name, sequence, false);
  if (policy) await answer(nc, await fetchMessages(nc, name, "reader", 2), "+ACK");
  if (update) await api.updateStream({ ...(await api.streamInfo(name)).config, ...update });
  const remaining = settings && "retention" in settings ? 6 : 8;
  await eventually(async () => assert.equal((await api.streamInfo(name)).state.messages, remaining));
  const messages = await readMessages(nc, name);
  await backupStream(session, { stream: name, directory: join(directory, name), tool });
  await api.deleteStream(name);
  return messages;
}

async function restore(session: Session, directory: string, name: string): Promise<void> {
  const sources = directorySources(await readBackup(join(directory, name)));
  const [result] = await restoreStreams(session, { sources, ifExists: "fail", tool });
  assert.equal(result?.status, "restored", JSON.stringify(result));
}

/**
 * Servers before 2.11 take no preferred leader. The cluster must be healthy: step-downs interrupt the catch-up of a
 * replica that already counts as current, and after three tries 2.11.11 gives up on it.
 */
const electLeader = (nc: NatsConnection, stream: string, server: string): Promise<void> =>
  eventually(async () => {
    const { cluster } = await jsRequest<StreamInfo>(nc, `STREAM.INFO.${stream}`, undefined, quick);
    if (cluster?.leader === server) return;
    if (cluster?.replicas?.every(({ current }) => current))
      await jsRequest(nc, `STREAM.LEADER.STEPDOWN.${stream}`, undefined, quick);
    assert.fail(`${server} does not lead ${stream}: ${JSON.stringify(cluster)}`);
  });

for (const versions of testedCases(
  [["2.11", "2.11", "2.11"]],
  ["2.9", "2.9", "2.9"],
  ["2.10", "2.10", "2.10"],
  ["2.12", "2.12", "2.12"],
  ["2.14", "2.14", "2.14"],
  ["2.15", "2.15", "2.10"],
)) {
  describe(`a republished memory stream on nats-server ${[...new Set(versions)].join(" and ")}`, () => {
    let cluster: LocalCluster;
    let directory: string;
    before(async () => {
      directory = await mkdtemp(join(tmpdir(), "relight-story-"));
      cluster = await LocalCluster.start({ node: (name) => ({ version: versions[Number(name.slice(1)) - 1] }) });
    });
    after(async () => {
      await cluster?.stop();
      await rm(directory, { recursive: true, force: true });
    });

    it("has the same messages on a replica that restarts right after the restore", async () => {
      await using session = await openTestSession(cluster.node("n3").url);
      const { connection: nc } = session.api;
      const restorable = kinds.filter(({ name }) => name !== "INTEREST" || versions[0] !== "2.9");
      const expected = new Map<string, string[]>();
      for (const kind of restorable) expected.set(kind.name, await loseStream(session, directory, kind));
      for (const { name } of restorable) await restore(session, directory, name);

      const { cluster: group } = await session.api.streamInfo("LIMITS");
      const follower = cluster.node(group?.leader === "n1" ? "n2" : "n1");
      // After a crash, 2.11.11 does not start a stream that was created and updated since its last meta snapshot.
      await follower.restart();
      await cluster.ready();
      for (const { name, policy } of restorable) {
        await electLeader(nc, name, follower.name);
        assert.deepEqual(await eventually(() => readMessages(nc, name)), expected.get(name));
        if (!policy) continue;
        await eventually(async () => assert.equal((await fetchMessages(nc, name, "reader", 1))[0]?.sequence, 3));
      }
    });

    it("is restored while a server has crashed, and reaches that server when it returns", widens, async () => {
      await cluster.ready();
      await using session = await openTestSession(cluster.node("n3").url);
      const { api } = session;
      const expected = await loseStream(session, directory, { name: "DEGRADED", policy: "new" });
      await cluster.node("n2").kill();
      await eventually(() => api.streamNames());
      await restore(session, directory, "DEGRADED");
      await cluster.node("n2").launch();
      await cluster.ready();
      await electLeader(api.connection, "DEGRADED", "n2");
      assert.deepEqual(await eventually(() => readMessages(api.connection, "DEGRADED")), expected);
    });
  });
}
