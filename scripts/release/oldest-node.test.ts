import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { inScratch, runProgram } from "../../src/drill/servers/run-program.ts";
import { readProjectFile } from "../../test/support/project-file.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { fetchNode, ownTarget } from "../binary/node-programs.ts";
import { root } from "../project-root.ts";
import { tryMainJob } from "./main-job.ts";

const oldest = `${JSON.parse(readProjectFile("package.json")).engines.node.replace(">=", "")}.0.0`;

const usesLibrary = `
import "relight/formats";
import "relight/jetstream";
import { openRepository } from "relight/repository";
const [, place, server] = process.argv;
const repository = await openRepository(place);
await repository.backup({ server, context: false, timeout: "60s" });
await repository.restore({ server, context: false, timeout: "60s" }, { streams: ["S"], as: "COPY" });
`;

describe(`Node ${oldest}, the oldest that the package names`, () => {
  it("runs the main job, with the command and with the library", widens, () =>
    inScratch(async (scratch) => {
      const node = await fetchNode(ownTarget(), scratch, oldest);
      await tryMainJob([node, join(root, "bin", "relight.js")]);

      await using story = await RepositoryStory.start("2.15", { encrypted: false });
      const { nc, server, session } = story.server;
      await createStream(nc, { name: "S", subjects: ["S.>"] });
      await story.publish("S", 10);
      const args = ["--input-type=module", "--eval", usesLibrary, story.store.address, server.url];
      await runProgram(node, args, { cwd: root, timeoutMs: 120_000 });
      assert.equal((await session.api.streamInfo("COPY")).state.messages, 10);
    }),
  );
});
