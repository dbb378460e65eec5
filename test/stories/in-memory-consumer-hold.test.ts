import assert from "node:assert/strict";
import { it } from "node:test";
import type { ConsumerInfo } from "../../src/jetstream/api-types.ts";
import { jsRequest } from "../support/js-request.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { answer, fetchMessages } from "../support/pull.ts";
import { createConsumer, purgeStream } from "../support/stream-setup.ts";
import { testedCases } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

const cases = testedCases(
  [{ version: "2.14", retention: "limits" }],
  { version: "2.14", retention: "interest" },
  { version: "2.14", retention: "workqueue" },
  { version: "2.10", retention: "workqueue" },
  { version: "2.12", retention: "limits" },
);

for (const { version, retention } of cases) {
  it(`MG-45: a restart does not revive the hold on an in-memory consumer: ${retention}, ${version}`, async () => {
    await using stage = await UndoStage.start({ version });
    await stage.create("S", { retention });
    await createConsumer(stage.nc, "S", { durable_name: "work", mem_storage: true });
    await stage.publish("S.old", "old", 20);
    await answer(stage.nc, await fetchMessages(stage.nc, "S", "work", 5));
    await stage.expect(0, "backup");
    const beforePurge = new Date().toISOString();
    await purgeStream(stage.nc, "S");
    await stage.expect(0, "undo", "S", "--at", beforePurge, "--yes");
    const { config, num_pending } = await jsRequest<ConsumerInfo>(stage.nc, "CONSUMER.INFO.S.work");
    assert.deepEqual([config.mem_storage, config.max_expires, num_pending], [true, undefined, 15]);

    await stage.servers[0]?.restart();
    await using session = await openTestSession(stage.url);
    const { consumers } = await session.api.consumers("S");
    assert.deepEqual(
      consumers.filter((consumer) => consumer.config.max_expires),
      [],
    );
  });
}
