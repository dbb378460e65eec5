import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { restoreStreams } from "../../test/support/flat-restores.ts";
import { backUpAccount, deleteAccount } from "../../test/support/matrix/backed-up-account.ts";
import { differencesOf } from "../../test/support/matrix/restored-account.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStreamKinds, kindsFor } from "../../test/support/stream-kinds.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";
import { repositorySources } from "../source/repository-source.ts";
import { selectStreams } from "../source/select-streams.ts";

describe("streams of every kind in a repository", () => {
  for (const version of testedVersions(["2.15"], "2.9", "2.10", "2.12", "2.14")) {
    it(`RP-40: come back as they were, and their backups continue, on ${version}`, async () => {
      await using story = await RepositoryStory.start(version);
      const { nc, session, server } = story.server;
      const created = await createStreamKinds(nc, kindsFor(nc));
      const { streams } = await backUpAccount(session, nc, created, story.server.path("account"));
      await story.backUp();
      assert.equal((await story.backUp()).snapshot.addedBytes, 0);
      await deleteAccount(session, created);
      const states = await selectStreams(story.repository, { snapshot: "latest", streams: [] });
      const options = { ifExists: "fail", tool: "relight test" } as const;
      for (const result of await restoreStreams(session, {
        sources: repositorySources(story.repository, states),
        ...options,
      })) {
        if ("error" in result) throw result.error;
      }
      assert.equal(await differencesOf(nc, streams, { from: server.version, to: server.version }), "");
      // Before 2.12, messages in memory come back with new times.
      const others = (await story.backUp()).snapshot.unexpected.map(({ stream }) => stream);
      assert.deepEqual(others, ["2.9", "2.10"].includes(version) ? ["MEMORY"] : []);
    });
  }
});
