import assert from "node:assert/strict";
import { it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { answer, fetchMessages } from "../../../test/support/pull.ts";
import { createConsumer, createStream, purgeStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { backupToRepository } from "../../backup/repository/backup-to-repository.ts";
import { LocalCluster } from "../../drill/servers/local-cluster.ts";
import { Repository } from "../../repository/repository.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { selectStreams } from "../../source/select-streams.ts";

const tool = "relight test";

for (const older of testedVersions(["2.12"], "2.14")) {
  it(`a merge on 2.15 keeps its consumer although the meta leader on ${older} ignores restored consumers`, async () => {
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
    await createStream(nc, { name: "S", subjects: ["s"], placement: { tags: ["n1"] } });
    await createConsumer(nc, "S", { durable_name: "worker" });
    const publish = (count: number) =>
      publishAll(
        nc,
        Array.from({ length: count }, () => ({ subject: "s", payload: "x" })),
      );
    await publish(30);
    await answer(nc, await fetchMessages(nc, "S", "worker", 10));
    const repository = await Repository.init(new MemoryStore(), undefined);
    await backupToRepository(repository, session, { tool });
    await purgeStream(nc, "S");
    await publish(5);

    const states = await selectStreams(repository, { snapshot: "latest", streams: [] });
    const sources = states.map((state) => new RepositorySource(repository, state));
    const [result] = await restoreStreams(session, { sources, ifExists: "merge", repository, tool });

    assert.equal(result?.status, "restored", result && "error" in result ? String(result.error) : "");
    assert.equal((await session.api.streamInfo("S")).state.messages, 35);
    const delivered = await fetchMessages(nc, "S", "worker", 25);
    assert.deepEqual([delivered[0]?.sequence, delivered.at(-1)?.sequence], [11, 35]);
  });
}
