import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { describe, it } from "node:test";
import { RawBucket } from "../../test/support/bucket-clients.ts";
import { pasteIntoShell } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { testedCases, widens } from "../../test/support/tested-versions.ts";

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

  for (const [count, keys] of testedCases<readonly [number, number]>([[16, 8_100]], [120, 900]))
    it(
      `refuses some of ${count} buckets that do not fit together, restores the other streams, and gives advice that works`,
      widens,
      async () => {
        await using story = await RepositoryStory.start("2.10", { encrypted: false });
        const { nc, session, directory } = story.server;
        await createStream(nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
        await story.publish("ORDERS", 5);
        const buckets = await Array.fromAsync({ length: count }, (_, index) => RawBucket.create(nc, `b${index}`));
        for (const { prefix } of buckets) {
          for (let key = 1; key <= keys; key++) {
            const subject = `${prefix}tenant.session.${randomUUID()}`;
            if (key % 300 > 0) nc.publish(subject, "value");
            else await nc.request(subject, "value", { timeout: 120_000 });
          }
        }
        await story.backUp();
        for (const { stream } of buckets) await purgeStream(nc, stream);
        await session.api.deleteStream("ORDERS");

        const merge = "relight restore latest --if-exists merge";
        const tight = { ...variablesOf(story), NODE_OPTIONS: "--max-old-space-size=96" };
        const refused = await pasteIntoShell(directory, `${merge} --yes`, tight);
        const said = `${refused.stdout}${refused.stderr}`;
        assert.equal(refused.code, 3, said);
        assert.match(said, /not enough memory to plan the restore of [\d,]+ changed keys/);
        assert.equal((await session.api.streamInfo("ORDERS")).state.messages, 5);
        const [advice] = /NODE_OPTIONS=\S+\d/.exec(said) ?? assert.fail(said);
        const planned = await pasteIntoShell(directory, `export ${advice}; ${merge} --dry-run`, tight);
        assert.equal(planned.code, 0, planned.stderr);
      },
    );
});
