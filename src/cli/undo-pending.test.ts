import { after, before, describe, it } from "node:test";
import type { ConsumerStage } from "../../test/support/consumer-stories.ts";
import { pendingStories, restoreLateStarter, restoreWidenedStarter } from "../../test/support/pending-stories.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { isLong, widens } from "../../test/support/tested-versions.ts";

describe("a consumer with a pending message on 2.12", () => {
  let story: RepositoryStory;
  let stage: ConsumerStage;

  before(async () => {
    story = await RepositoryStory.start("2.12", { encrypted: false });
    const { server, repository, store } = story;
    const flags = ["--repository", store.address, "--server", server.server.url];
    stage = { session: server.session, repository, flags, directory: server.directory, resets: false };
  });
  after(() => story[Symbol.asyncDispose]());

  for (const [name, play] of Object.entries(pendingStories).slice(isLong ? 0 : 1))
    it(`CU-08: ${name}`, () => play(stage));

  it("CU-09: a restore does not go back before the start of a consumer", () => restoreLateStarter(stage));

  it("CU-09: a restore skips no first message after an unseen change of the filter", widens, () =>
    restoreWidenedStarter(stage),
  );
});
