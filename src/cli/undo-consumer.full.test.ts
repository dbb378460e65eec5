import { after, before, describe, it } from "node:test";
import { type ConsumerStage, consumerStories } from "../../test/support/consumer-stories.ts";
import { pendingStories } from "../../test/support/pending-stories.ts";
import { StoryCluster } from "../../test/support/story-cluster.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { versionRules } from "../jetstream/version-rules.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

const settings = [
  ...["2.10", "2.12", "2.14"].map((version) => ({ version, size: 1 })),
  ...["2.10", "2.12", "2.14", "2.15"].map((version) => ({ version, size: 3 })),
];

for (const { version, size } of settings) {
  describe(`relight undo --consumer on ${size === 1 ? "one server" : "three servers"} of ${version}`, () => {
    let servers: StoryServer | StoryCluster;
    let stage: ConsumerStage;

    before(async () => {
      servers = size === 1 ? await StoryServer.start(version) : await StoryCluster.start(version);
      const { session, directory } = servers;
      const store = new DiskStore(`${directory}/repository`);
      const url = servers instanceof StoryServer ? servers.server.url : servers.cluster.url;
      const flags = ["--repository", store.address, "--server", url];
      const resets = versionRules(session.api.serverVersion).resetsConsumers;
      stage = { session, repository: await Repository.init(store, undefined), flags, directory, resets };
    });
    after(() => servers[Symbol.asyncDispose]());

    for (const [name, play] of Object.entries(consumerStories)) it(`CU-04: ${name}`, () => play(stage));
    for (const [name, play] of Object.entries(pendingStories)) it(`CU-08: ${name}`, () => play(stage));
  });
}
