import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { runRelight } from "../../../test/support/relight-process.ts";
import { addMirror, addStream, awaitMessages, publishTo } from "../../../test/support/site/fill-site.ts";
import { SiteStory } from "../../../test/support/site/site-story.ts";
import { read, SharedRepository, write } from "../../../test/support/sites.ts";
import { widens } from "../../../test/support/tested-versions.ts";

describe("restore --exclude into one account", () => {
  it("leaves the excluded streams and their losses as they are, and refuses a typo", async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("prod");
    for (const stream of ["ORDERS", "LOGS", "TMP_1"]) await write(prod.url, ["old"], stream);
    await shared.backUp(prod);
    await prod.api("STREAM.DELETE.TMP_1");
    assert.equal(await shared.backUp(prod), "prod: vanished");
    for (const stream of ["ORDERS", "LOGS"]) await write(prod.url, ["new"], stream);

    const replace = "restore latest --if-exists replace";
    assert.match(await shared.ends(1, prod, `${replace} --exclude LOG`), /did you mean LOGS\?/);
    await shared.ends(2, prod, `${replace} ORDERS --exclude LOGS --as LOGS`);
    assert.deepEqual(await read(prod.url), ["old", "new"]);

    // Without the exclusion, the deleted stream would make it exit with code 3.
    const output = await shared.ends(0, prod, `${replace} --exclude LOGS --exclude TMP_*`);
    assert.match(output, /^Excluded 2 streams from this restore: \$G\/LOGS and \$G\/TMP_1\.$/m);
    assert.match(output, /Not restored \(still in a backup\):\n +TMP_1/);
    assert.deepEqual([await read(prod.url), await read(prod.url, "LOGS")], [["old"], ["old", "new"]]);

    const merged = await shared.json<"restore">(prod, "restore latest --if-exists merge --yes --exclude TMP_*");
    assert.deepEqual(merged.excluded_streams, [{ account: "$G", stream: "TMP_1" }]);
    assert.deepEqual(await read(prod.url, "TMP_1"), []);
    assert.match(await shared.ends(1, undefined, "status"), /TMP_1/);
  });

  it("does not take exclusions from the configuration file or from another shard", async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place("prod");
    for (const stream of ["ORDERS", "LOGS"]) await write(prod.url, ["old"], stream);
    await shared.backUp(prod);
    await prod.restart({ emptyDisk: true });

    const shard = "restore latest --restore-id one --shard";
    await shared.ends(0, prod, `${shard} 0/1 --exclude LOGS`);
    assert.deepEqual([await read(prod.url), await read(prod.url, "LOGS")], [["old"], []]);
    await shared.ends(0, prod, `${shard} 0/1 --exclude ORDERS`);
    assert.deepEqual(await read(prod.url, "LOGS"), ["old"]);

    const file = join(shared.directory, "relight.yaml");
    // A restore does not read the choice of streams at all, so a fault in it does not stop one.
    await writeFile(file, `server: ${prod.url}\nrepository: ${shared.address}\nexclude: [LOGS]\ninclude: { a: 1 }\n`);
    await prod.api("STREAM.DELETE.LOGS");
    const words = ["restore", "latest", "--if-exists", "skip", "--agent-config", file];
    const { code, stderr } = await runRelight(shared.directory, words);
    assert.equal(code, 0, stderr);
    assert.deepEqual(await read(prod.url, "LOGS"), ["old"]);
  });
});

describe("restore --exclude into all accounts", () => {
  async function loseSite(): Promise<SiteStory> {
    await using stack = new AsyncDisposableStack();
    const accounts = [{ name: "SHOP", exports: true }, { name: "AUDIT", importsFrom: ["SHOP"] }, "IDLE"];
    const story = stack.use(await SiteStory.start({ accounts }));
    const { site } = story;
    for (const name of ["SHOP/ORDERS", "SHOP/CARTS", "IDLE/NOTES"] as const) await addStream(site, name, 5);
    await addMirror(site, "AUDIT/COPY", "SHOP/ORDERS");
    await story.backUp();
    // The backup of the mirror is ahead of its origin's.
    await publishTo(site, "SHOP/ORDERS", 2);
    await awaitMessages(site, "AUDIT/COPY", 7);
    await story.backUp("AUDIT/COPY");
    await site.wipe();
    stack.move();
    return story;
  }

  it("restores their accounts, and keeps the sequences that an excluded mirror has seen", async () => {
    await using story = await loseSite();
    // The flag names backups, so it could not spare a stream of the account that receives them.
    const mapped = await story.restore(1, "SHOP/*", "--map-account", "SHOP=IDLE", "--exclude", "IDLE/NOTES");
    assert.match(mapped.stderr, /matches no stream in the backups of account SHOP/);

    const restored = await story.restoreJson(0, "--yes", "--exclude", "AUDIT/*", "--exclude", "NOTES");
    assert.deepEqual(restored.plan.streams.map(({ name }) => name).sort(), ["SHOP/CARTS", "SHOP/ORDERS"]);
    assert.partialDeepStrictEqual(restored, { excluded_streams: [{}, {}] });
    assert.ok(restored.plan.accounts.some(({ name }) => name === "AUDIT"));

    await publishTo(story.site, "SHOP/ORDERS", 1);
    await story.restore(0, "AUDIT/COPY", "--yes");
    await awaitMessages(story.site, "AUDIT/COPY", 8);
  });

  it("restores a mirror without its origin, in shards and after a kill", widens, async () => {
    await using story = await loseSite();
    const words = ["--yes", "--exclude", "SHOP/ORDERS", "--shard"];
    await story.killRestore({ lines: 1 }, ...words, "0/2");
    const shards = await Array.fromAsync(["0/2", "1/2"], (shard) => story.restoreJson(0, ...words, shard));
    const planned = shards.flatMap(({ plan }) => plan.streams.map(({ name }) => name));
    assert.deepEqual(planned.sort(), ["AUDIT/COPY", "IDLE/NOTES", "SHOP/CARTS"]);

    await story.restore(0, "SHOP/ORDERS", "--yes");
    await publishTo(story.site, "SHOP/ORDERS", 1);
    await awaitMessages(story.site, "AUDIT/COPY", 8);
  });
});
