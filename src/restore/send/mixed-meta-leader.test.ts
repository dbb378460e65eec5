import assert from "node:assert/strict";
import { it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { answer, fetchMessages } from "../../../test/support/pull.ts";
import { createConsumer, createStream, deleteMessage, purgeStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { backupToRepository } from "../../backup/repository/backup-to-repository.ts";
import { LocalCluster } from "../../drill/servers/local-cluster.ts";
import { Repository } from "../../repository/repository.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { selectStreams } from "../../source/select-streams.ts";

const tool = "relight test";

for (const older of testedVersions(["2.12"], "2.14")) {
  it(`merges keep their consumers and crash no server beside 2.15, under a meta leader on ${older}`, async () => {
    const node = (name: string) => ({ version: name === "n1" ? "2.15" : older, tags: [name] });
    await using cluster = await LocalCluster.start({ version: older, node });
    await using system = await openTestSession(cluster.node("n2").url.replace("//", "//sys:sys@"));
    await using session = await openTestSession(cluster.node("n2").url);
    const { connection: nc } = session.api;
    await eventually(async () => {
      const { api } = await jsRequest<{ api: { level: number } }>(nc, "INFO", undefined, { timeout: 2_000 });
      if (api.level < 5) return;
      await jsRequest(system.api.connection, "META.LEADER.STEPDOWN", undefined, { timeout: 2_000 });
      assert.fail("the upgraded server leads the meta group");
    }, 500);
    const publish = (subject: string, count: number) =>
      publishAll(
        nc,
        Array.from({ length: count }, () => ({ subject, payload: "x" })),
      );
    for (const [name, settings, replicas] of [
      ["PLACED", { placement: { tags: ["n1"] } }, 1],
      ["MEMORY", { storage: "memory" }, 3],
    ] as const) {
      await createStream(nc, { name, subjects: [name], ...settings }, { replicas });
      await createConsumer(nc, name, { durable_name: "worker" });
      await publish(name, 30);
      await answer(nc, await fetchMessages(nc, name, "worker", 10));
      await deleteMessage(nc, name, 5, false);
      const repository = await Repository.init(new MemoryStore(), undefined);
      await backupToRepository(repository, session, { tool });
      await purgeStream(nc, name);
      await publish(name, 5);

      const states = await selectStreams(repository, { snapshot: "latest", streams: [] });
      const sources = states.map((state) => new RepositorySource(repository, state));
      await using fresh = await openTestSession(cluster.node("n2").url);
      const [result] = await restoreStreams(fresh, { sources, ifExists: "merge", repository, tool });

      assert.equal(result?.status, "restored", result && "error" in result ? String(result.error) : "");
      // A mirror crashes the older servers only if 2.15 leads it, so the route is what shows the bug every time.
      if (name === "MEMORY") assert.equal(result.plan.route, older === "2.12" ? "by-message" : "through-mirror");
      else assert.doesNotMatch(result.done.outcome.notes.join(), /was recreated/);
      assert.equal((await session.api.streamInfo(name)).state.messages, 34);
      const delivered = await fetchMessages(nc, name, "worker", 25);
      assert.deepEqual([delivered[0]?.sequence, delivered.at(-1)?.sequence], [11, 35]);
      await session.api.deleteStream(name);
    }
  });
}
