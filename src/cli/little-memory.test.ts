import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RawBucket } from "../../test/support/bucket-clients.ts";
import { pasteIntoShell } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";

const variablesOf = ({ store, server }: RepositoryStory): Record<string, string> => ({
  RELIGHT_REPOSITORY: store.address,
  NATS_URL: server.server.url,
});

describe("a command with little memory", { skip: process.platform !== "linux" }, () => {
  it("starts its workers under a ulimit -d of 1 GiB", async () => {
    await using story = await RepositoryStory.start("2.10", { encrypted: false });
    await story.server.fill("LARGE", 40);
    const lines = ["backup", "stream backup LARGE one", "archive convert one two --to v2", "restore latest --as COPY"];
    const script = ["ulimit -d 1048576", ...lines.map((line) => `relight ${line}`)].join(" && ");
    const { code, stderr } = await pasteIntoShell(story.server.directory, script, variablesOf(story));
    assert.equal(code, 0, stderr);
    assert.equal((await story.server.session.api.streamInfo("COPY")).state.messages, 40 * 64);
  });

  it("refuses a bucket whose lost keys do not fit, restores the other streams, and gives advice that works", async () => {
    await using story = await RepositoryStory.start("2.10", { encrypted: false });
    const { nc, session, directory } = story.server;
    await createStream(nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    await story.publish("ORDERS", 5);
    const { prefix, stream } = await RawBucket.create(nc, "B");
    const keys = 50_000;
    for (let key = 1; key <= keys; key++) {
      if (key % 1_000 > 0) nc.publish(`${prefix}${key}`, "value");
      else await nc.request(`${prefix}${key}`, "value", { timeout: 120_000 });
    }
    await story.backUp();
    await purgeStream(nc, stream);
    await session.api.deleteStream("ORDERS");

    const merge = "relight restore latest --if-exists merge";
    const tight = { ...variablesOf(story), NODE_OPTIONS: "--max-old-space-size=36 --max-semi-space-size=1" };
    const refused = await pasteIntoShell(directory, `${merge} --yes`, tight);
    const said = `${refused.stdout}${refused.stderr}`;
    assert.equal(refused.code, 1, said);
    assert.match(said, /50,000 keys of "KV_B" differ/);
    assert.equal((await session.api.streamInfo("ORDERS")).state.messages, 5);
    const [advice] = /NODE_OPTIONS=\S+\d/.exec(said) ?? assert.fail(said);
    const planned = await pasteIntoShell(directory, `export ${advice}; ${merge} --dry-run`, tight);
    assert.equal(planned.code, 0, planned.stderr);
    assert.match(planned.stdout, /49,975 more/);
  });
});
