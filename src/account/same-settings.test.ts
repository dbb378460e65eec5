import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { createStreamKinds } from "../../test/support/stream-kinds.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import type { Session } from "../jetstream/session.ts";
import { type UpdateSource, updateStreams } from "./update-streams.ts";

const pairs =
  process.env.RELIGHT_LONG === "1"
    ? ["2.9:2.10", "2.9:2.15", "2.10:2.12", "2.12:2.14", "2.14:2.15", "2.12:2.10", "2.15:2.14", "2.10:2.9"]
    : ["2.10:2.15"];

/** The settings of every stream and its durable consumers, as in a backup. */
async function settings({ api }: Session): Promise<UpdateSource[]> {
  const { streams } = await api.streams();
  return Promise.all(
    streams.map(async ({ config }) => {
      const { consumers } = await api.consumers(config.name);
      // A stream in memory does not survive the restart.
      const durable = consumers.filter(({ config: own }) => own.durable_name && !own.mem_storage);
      return { config, consumers: () => durable };
    }),
  );
}

async function changes(session: Session, sources: readonly UpdateSource[]): Promise<string[]> {
  const results = await updateStreams(session, sources, { dryRun: false });
  assert.ok(results.length > 0);
  return results
    .filter(({ status }) => status !== "unchanged")
    .map(({ stream, status, changes: said, error }) => `${stream} ${status}: ${error?.message ?? said.join("; ")}`);
}

describe("settings that are applied again", () => {
  for (const pair of pairs) {
    const [before = "", after = ""] = pair.split(":");
    it(`are no change on nats-server ${before}, or on ${after} with the same store`, async () => {
      const storeDirectory = await mkdtemp(join(tmpdir(), "relight-same-"));
      try {
        let sources: UpdateSource[];
        {
          await using server = await LocalServer.start({ version: before, storeDirectory });
          await using session = await openTestSession(server.url);
          await createStreamKinds(session.api.connection);
          sources = await settings(session);
          assert.deepEqual(await changes(session, sources), []);
        }
        await using server = await LocalServer.start({ version: after, storeDirectory });
        await using session = await openTestSession(server.url);
        assert.deepEqual(await changes(session, sources), []);
      } finally {
        await rm(storeDirectory, { recursive: true, force: true, maxRetries: 3 });
      }
    });
  }
});
