import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { selectStreams } from "../../source/select-streams.ts";
import { backupToRepository } from "./backup-to-repository.ts";

describe("one account in two domains", () => {
  it("RP-47: has separate streams in each domain, and a restore selects one domain", async () => {
    await using story = await RepositoryStory.start("2.15");
    await using edge = await StoryServer.start("2.15", { domain: "edge" });
    for (const name of ["ORDERS", "USERS"]) await story.server.fill(name, 1);
    await edge.fill("ORDERS", 0.5);
    await story.backUp();
    const { snapshot } = await backupToRepository(story.repository, edge.session, { tool: "relight test" });
    assert.deepEqual(snapshot.unexpected, []);
    const selected = async (account: string, ...streams: string[]): Promise<readonly string[]> =>
      (await selectStreams(story.repository, { snapshot: "latest", account, streams })).map(({ entry }) =>
        keyOf(entry),
      );
    assert.deepEqual(await selected("$G@edge"), ["$G@edge/ORDERS"]);
    assert.deepEqual(await selected("$G", "ORDERS"), ["$G/ORDERS"]);
    assert.deepEqual(await selected("NEW", "$G/*"), ["$G/ORDERS", "$G/USERS"]);
    await assert.rejects(selected("NEW"), { code: "USAGE", hint: "Specify the account: '$G/*' or '$G@edge/*'" });
  });
});
