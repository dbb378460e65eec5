import assert from "node:assert/strict";
import { it } from "node:test";
import { runRelight, summaryOf } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { ExitCode } from "../errors.ts";

it("verify --read-data-subset n/t reads each message in one part, and rejects impossible parts", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { directory, nc, server } = story.server;
  await createStream(nc, { name: "S", subjects: ["S.>"] });
  await story.publish("S", 7);
  await story.backUp();
  const verify = (...args: string[]) =>
    runRelight(directory, ["verify", "-r", story.store.address, "--json", "--read-data-subset", ...args]);
  const messagesIn = async (part: string): Promise<number> => Number(summaryOf(await verify(part)).messages);
  assert.equal((await messagesIn("1/2")) + (await messagesIn("2/2")), 7);
  for (const part of ["0/5", "6/5", "1/0", "1/2/3"]) assert.equal((await verify(part)).code, ExitCode.usage, part);
  assert.equal((await verify("1/2", "--against-live", "-s", server.url)).code, ExitCode.usage);
});
