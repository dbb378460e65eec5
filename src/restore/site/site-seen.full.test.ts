import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { describe, it } from "node:test";
import { jsRequest } from "../../../test/support/js-request.ts";
import { pasteIntoShell } from "../../../test/support/relight-process.ts";
import { addStream, awaitMessages } from "../../../test/support/site/fill-site.ts";
import { awaitCluster } from "../../../test/support/site/site-servers.ts";
import { SiteStory } from "../../../test/support/site/site-story.ts";
import { commandsIn } from "../../hints/read-hint.ts";

const paths = ["SHOP/ORDERS", "SHOP/CARTS", "AUDIT/LOG"] as const;

/** Before the site is lost, somebody deletes the stream SHOP/OLD and the account LEFT. */
async function withLostSite(work: (story: SiteStory, report: () => Promise<unknown>) => Promise<void>): Promise<void> {
  await using story = await SiteStory.start({ accounts: ["SHOP", "AUDIT", "IDLE", "LEFT"] });
  const { site } = story;
  const report = () => story.run(16, "backup", ...story.repository, ...site.flags);
  for (const path of [...paths, "SHOP/OLD", "LEFT/ORDERS"] as const) await addStream(site, path, 3);
  await story.backUp();
  await jsRequest(await site.connect("SHOP"), "STREAM.DELETE.OLD");
  await site.deleteAccount("LEFT");
  await report();
  await site.wipeHub();
  await work(story, report);
}

async function pasteHint(story: SiteStory, printed: string): Promise<void> {
  const [command = "false"] = commandsIn(printed).filter((one) => one.includes("--if-exists merge"));
  const { code, stdout, stderr } = await pasteIntoShell(story.site.directory, `${command} --yes`, {});
  assert.equal(code, 0, `${command}\n${stdout}${stderr}`);
}

describe("restore latest --all-accounts, after a backup has seen a part of the new site", () => {
  it("brings back what that backup missed, and not what was deleted, also after the next disaster", () =>
    withLostSite(async (story, report) => {
      const { site } = story;
      await site.push("SHOP");
      await addStream(site, "SHOP/NEW", 1);
      await report();
      const part = await story.restoreJson(0, "AUDIT/*", "--yes");
      assert.deepEqual(
        part.streams.map(({ name }) => name),
        ["AUDIT/LOG"],
      );
      assert.deepEqual(part.pushed.toSorted(), ["AUDIT", "IDLE"]);
      await story.backUp();
      await site.wipeHub();
      for (let round = 0; round < 2; round++) {
        const { pushed, remains } = await story.restoreJson(3, "--yes");
        assert.deepEqual(pushed.toSorted(), ["AUDIT", "IDLE", "SHOP"]);
        assert.deepEqual(
          remains.map(({ code, about }) => [code, about]),
          [["gone", ["LEFT/ORDERS", "SHOP/OLD"]]],
        );
        for (const path of paths) await awaitMessages(site, path, 3);
        await story.restore(3, "--yes");
        await story.backUp();
        await site.wipeHub();
      }
    }));

  it("ends with 3 while a stream that was created again lacks its old messages, and its command merges them", () =>
    withLostSite(async (story, report) => {
      const { site } = story;
      await site.push("SHOP");
      await addStream(site, "SHOP/ORDERS", 2);
      await report();
      await story.restore(3, "--dry-run");
      const { stdout } = await story.restore(3, "--yes");
      await awaitMessages(site, "AUDIT/LOG", 3);
      await pasteHint(story, stdout);
      await awaitMessages(site, "SHOP/ORDERS", 5);
      await story.backUp();
      assert.deepEqual((await story.restoreJson(3, "--yes")).remains[0]?.about, ["LEFT/ORDERS", "SHOP/OLD"]);
    }));

  it("needs one command with a merge", () =>
    withLostSite(async (story, report) => {
      const { site } = story;
      await site.push("SHOP");
      await addStream(site, "SHOP/ORDERS", 2);
      await report();
      assert.deepEqual((await story.restoreJson(0, "--yes", "--if-exists", "merge")).pushed.toSorted(), [
        "AUDIT",
        "IDLE",
      ]);
      await awaitMessages(site, "SHOP/ORDERS", 5);
      await awaitMessages(site, "AUDIT/LOG", 3);
    }));

  it("ends with 3 on servers that have lost only some of their streams", async () => {
    await using story = await SiteStory.start({ accounts: ["SHOP", "AUDIT"] });
    const { site } = story;
    for (const path of paths) await addStream(site, path, 3);
    await story.backUp();
    await jsRequest(await site.connect("SHOP"), "STREAM.DELETE.CARTS");
    await story.run(16, "backup", ...story.repository, ...site.flags);
    await pasteHint(story, (await story.restore(3, "--yes")).stdout);
    await awaitMessages(site, "SHOP/CARTS", 3);
  });
});

it("merges streams of which a server with an empty volume has kept only the names", async () => {
  const accounts = ["SHOP", "AUDIT"];
  await using story = await SiteStory.start({
    version: "2.15",
    size: 3,
    accounts,
    server: (name) => ({ tags: [name] }),
  });
  const { site } = story;
  for (const path of paths) await addStream(site, path, 3, { placement: { tags: ["n2"] } });
  await addStream(site, "SHOP/SAFE", 3, { placement: { tags: ["n1"] } });
  await story.backUp();
  await site.wipeHub();
  await story.restore(0, "--yes");
  const server = site.servers.find(({ name }) => name === "n2") ?? assert.fail();
  await server.kill();
  await rm(server.storeDirectory, { recursive: true });
  await server.launch();
  await awaitCluster(site.servers);
  for (const path of paths) await awaitMessages(site, path, 0);
  await story.run(16, "backup", ...story.repository, ...site.flags);
  await story.restore(0, ...paths, "--yes", "--if-exists", "merge");
  for (const path of paths) await awaitMessages(site, path, 3);
  await story.backUp();
});
