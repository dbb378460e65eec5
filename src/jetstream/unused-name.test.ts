import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";
import { apiError } from "./api-error.ts";
import { JetStreamApi } from "./jetstream-api.ts";
import { isUnusedName } from "./unused-name.ts";

/** Gets the answer of a replica without the stream before that of its leader. */
class BesideEmptyReplica extends JetStreamApi {
  override request<T>(subject: string, body?: unknown): Promise<T> {
    if (!subject.startsWith("STREAM.INFO.")) return super.request(subject, body);
    return Promise.reject(apiError(subject, { code: 404, err_code: 10059 }));
  }
}

for (const version of testedVersions(["2.10"], "2.9", "2.15")) {
  describe(`a stream's name on nats-server ${version}`, () => {
    it("MG-15: is in use if a leader has the stream, although every first answer says that it is not found", async () => {
      await using story = await RepositoryStory.start(version);
      const { nc } = story.server;
      await createStream(nc, { name: "USED" });
      const api = new BesideEmptyReplica(nc, { timeoutMs: 60_000 });
      assert.deepEqual(await Promise.all(["USED", "FREE"].map((name) => isUnusedName(api, name))), [false, true]);
    });
  });
}
