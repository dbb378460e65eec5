import assert from "node:assert/strict";
import { it } from "node:test";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { noFacts } from "../maintenance/overview/facts.ts";
import { systemClock } from "../system/clock.ts";
import { AgentAccounts } from "./agent-accounts.ts";
import { backUpRound } from "./backup-round.ts";

it("a round leaves out a stream that the file does not cover, also if that is created after the round's listing", async () => {
  await using story = await RepositoryStory.start("2.15");
  const { server, repository } = story;
  await createStream(server.nc, { name: "ORDERS" });
  const connection = { server: server.server.url, context: false } as const;
  await using accounts = new AgentAccounts({ accounts: [{ label: "app", connection }], site: undefined });
  for (const [late, targets] of [
    ["TMP_1", { streams: null, exclude: ["TMP_*"] }],
    ["TMP_2", { streams: ["ORDERS"], exclude: [] }],
  ] as const) {
    const { backup } = await backUpRound(accounts.all, {
      signal: new AbortController().signal,
      clock: systemClock,
      accounts,
      repository,
      facts: noFacts,
      targets,
      tool: "test",
      confirmSite: async () => {},
      mayWait: () => false,
      isUnderWay: () => false,
      onListed: async () => void (await createStream(server.nc, { name: late })),
    });
    assert.deepEqual(
      backup?.snapshot.streams.map(({ stream }) => stream),
      ["ORDERS"],
    );
  }
});
