import assert from "node:assert/strict";
import { globSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { type HeardPublish, PublishSpool } from "./publish-spool.ts";

const publish = (number: number): HeardPublish => ({
  identity: String(number),
  plain: { subject: "a", headers: new Uint8Array(), payload: Buffer.from(`card-${number}`), isRequest: false },
});

const payloads = async (spool: PublishSpool): Promise<string[]> =>
  (await Array.fromAsync(spool.blocks())).flat().map(({ plain }) => Buffer.from(plain?.payload ?? []).toString());

const cards = (count: number): string[] => Array.from({ length: count }, (_, number) => `card-${number}`);

async function withTmpdir(path: string, work: () => Promise<void>): Promise<void> {
  const { TMPDIR } = process.env;
  process.env.TMPDIR = path;
  await work().finally(() => {
    if (TMPDIR === undefined) delete process.env.TMPDIR;
    else process.env.TMPDIR = TMPDIR;
  });
}

describe("a spool of publishes", () => {
  it("moves full blocks to an encrypted file, and removes that", () =>
    inTemporaryDirectory((directory) =>
      withTmpdir(directory, async () => {
        {
          await using spool = new PublishSpool(4_000);
          for (let number = 0; number < 55; number++) assert.ok(spool.add(publish(number)));
          assert.deepEqual(await payloads(spool), cards(55));
          const [file = assert.fail("no file")] = globSync(join(directory, ".*", "publishes"));
          const content = readFileSync(file);
          assert.ok(content.length > 500 && !content.includes("card-"));
        }
        assert.deepEqual(readdirSync(directory), []);
      }),
    ));

  it("keeps what it has accepted if the disk fails, and accepts no more", () =>
    inTemporaryDirectory((directory) =>
      withTmpdir(join(directory, "missing"), async () => {
        await using spool = new PublishSpool(4_000);
        let count = 0;
        while (count < 1_000 && spool.add(publish(count))) await sleep(++count % 2);
        assert.match(String(spool.failure), /cannot create a temporary directory/);
        assert.deepEqual(await payloads(spool), cards(count));
      }),
    ));

  it("stays bounded if publishes arrive faster than the disk takes them", async () => {
    await using spool = new PublishSpool(4_000);
    let count = 0;
    while (count < 1_000 && spool.add(publish(count))) count++;
    assert.equal(count, 160);
    assert.deepEqual(await payloads(spool), cards(count));
  });
});
