import assert from "node:assert/strict";
import { it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, purgeStream } from "../../../test/support/stream-setup.ts";
import { UndoScene } from "../../../test/support/undo-scene.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { StreamLock } from "../../jetstream/stream-lock.ts";
import { timings } from "../../jetstream/timings.ts";
import { exitCodeOfRestore } from "../../results/restore-result-json.ts";
import { repositorySources } from "../../source/repository-source.ts";
import { selectStreams } from "../../source/select-streams.ts";
import { systemClock } from "../../system/clock.ts";

it("MG-56: a job waits once for workers, when its streams are free, and those that stay away are a fault", async () => {
  await using story = await RepositoryStory.start("2.15");
  const { repository } = story;
  const { session } = story.server;
  const nc = session.api.connection;
  const streams = ["GONE", "LATE", "UNUSED"];
  const listen = (stream: string) => nc.subscribe(`to.${stream}`, { callback: () => {} });
  for (const name of streams) {
    const scene = await new UndoScene(name, session, repository).create();
    if (name !== "UNUSED") await createConsumer(nc, name, { durable_name: "work", deliver_subject: `to.${name}` });
    await scene.publish(3);
    await scene.backUp();
  }
  const sources = repositorySources(repository, await selectStreams(repository, { snapshot: "latest", streams }));
  for (const name of streams) await purgeStream(nc, name);
  for (const name of ["GONE", "LATE"]) {
    const client = listen(name);
    nc.subscribe(`$JS.API.STREAM.DELETE.${name}`, { max: 1, callback: () => client.unsubscribe() });
    await eventually(async () =>
      assert.ok((await jsRequest<ConsumerInfo>(nc, `CONSUMER.INFO.${name}.work`)).push_bound),
    );
  }

  let skippedMs = 0;
  const told: string[] = [];
  const waits: string[] = [];
  const restoring = restoreStreams(session, {
    sources,
    repository,
    ifExists: "merge",
    tool: "test",
    parallel: 1,
    clock: { ...systemClock, monotonic: () => systemClock.monotonic() + skippedMs },
    onEvent: (event) =>
      void (event.kind === "notice" && /stream is back online/.test(event.text) && waits.push(event.stream)),
    onResult: ({ stream }) => void told.push(stream),
  });
  await eventually(() => assert.deepEqual([waits.toSorted(), told], [["GONE", "LATE"], ["UNUSED"]]));
  using lock = new StreamLock({}, session.api);
  await lock.take(streams);
  listen("LATE");
  await eventually(() => assert.deepEqual(told, ["UNUSED", "LATE"]));
  skippedMs = timings.workersReturn.withinMs;

  const results = await restoring;
  const outcomes = new Map(
    results.map((one) => [one.stream, one.status === "restored" ? one.done.outcome : undefined]),
  );
  assert.deepEqual(outcomes.get("LATE")?.faults, []);
  assert.ok(outcomes.get("LATE")?.notes.includes('a client resumed reading from consumer "work"'));
  assert.match(String(outcomes.get("GONE")?.faults?.[0]?.text), /no client resumed reading from consumer "work"/);
  assert.deepEqual([told.at(-1), exitCodeOfRestore(results)], ["GONE", 3]);
});
