import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { publishAll } from "../../test/support/publish.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { objectName, openShop, orders, user } from "../../test/support/shop.ts";

const schemas = new ShippedSchemas();
type Line = Readonly<Record<string, unknown>>;

describe("the commands that look into a repository", () => {
  it("print messages, keys, objects and values, with JSON as schemas/archive-messages.json has it", async () => {
    await using story = await openShop("2.15");
    await publishAll(story.server.nc, [...orders(1, 20), user("alice", "green")]);
    const { id: snapshot } = (await story.backUp()).snapshot;
    await publishAll(story.server.nc, [...orders(21, 20), user("alice", "blue")]);
    await story.backUp();
    const run = async (code: number, ...args: string[]): Promise<string> => {
      const ended = await runRelight(story.server.directory, [...args, "-r", story.store.address]);
      assert.equal(ended.code, code, `${args.join(" ")}: ${ended.stdout}${ended.stderr}`);
      return ended.stdout;
    };
    const json = async (schema: string, ...args: string[]): Promise<readonly Line[]> => {
      const lines = (await run(0, ...args, "--json")).trimEnd().split("\n");
      const documents = lines.map((line) => JSON.parse(line) as Line);
      for (const one of documents) schemas.check(schema, one);
      return documents;
    };
    const messages = (...args: string[]) => json("archive-messages", ...args);

    assert.match(await run(0, "ls", "latest"), /KV_users.*\n.*OBJ_files.*\n.*ORDERS +40 /);
    await json("repository", "ls", "latest");
    assert.equal((await messages("ls", snapshot, "ORDERS")).length, 20);
    const [alice] = await messages("ls", "latest", "KV_users");
    assert.deepEqual([alice?.stream, alice?.key, alice?.revision], ["$G/KV_users", "alice", 2]);
    assert.deepEqual(
      (await messages("ls", "latest", "OBJ_files")).map(({ name }) => name),
      [objectName],
    );
    const exported = await messages("export", "latest", "ORDERS", "KV_users", "--first-seq", "2", "--subject", "*.eu");
    assert.deepEqual([exported.length, exported[0]?.data], [19, "order 3"]);
    const [found = {}] = await messages("find", "KV_users", "--payload-match", "green");
    const { count, first } = found.snapshots as Line;
    assert.deepEqual([found.seq, count, first], [1, 2, snapshot]);
    assert.match(
      await run(0, "find", "--header", "Order:21", "--snapshot", "latest"),
      /^\$G\/ORDERS\n +21 .*\n +Order: 21\n/,
    );
    await run(2, "find", "latest", "ORDERS");
    await json("repository", "diff", snapshot, "latest");
    const [{ snapshots, streams } = {}] = await json("repository", "stats");
    assert.deepEqual([snapshots, (streams as unknown[]).length], [2, 3]);
    const changes = await run(0, "diff", snapshot, "latest", "KV_users");
    assert.match(changes, /^M {2}\$G\/KV_users: 1 message added\n {3}M +2 .* alice\n$/);
    assert.equal(await run(0, "cat", "latest", "KV_users", "alice"), "blue");
    assert.equal(await run(0, "cat", snapshot, "KV_users", "alice"), "green");
    await run(1, "cat", "latest", "ORDERS", "50");
    await run(2, "cat", "latest", "ORDERS", "alice");
  });
});
