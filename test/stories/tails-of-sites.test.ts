import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { jsRequest } from "../support/js-request.ts";
import { addMirror, addStream, awaitMessages, publishTo } from "../support/site/fill-site.ts";
import { SiteStory } from "../support/site/site-story.ts";
import { read, SharedRepository, withConnection } from "../support/sites.ts";
import type { StreamFacts } from "../support/stream-info.ts";
import { createStream } from "../support/stream-setup.ts";
import { ownWords, shortWindow, withBacklog, work } from "../support/tail-stories.ts";
import { testedCases } from "../support/tested-versions.ts";

describe("the tails of a whole site", () => {
  for (const how of testedCases(["shards"], "one run", "a merge")) {
    it(`TL-2: come back in ${how}, but an origin of another account's mirror comes back whole`, async () => {
      const accounts = [
        { name: "SHOP", exports: true },
        { name: "AUDIT", importsFrom: ["SHOP"] },
      ];
      await using story = await SiteStory.start({ version: "2.14", accounts });
      const { site } = story;
      const paths = ["SHOP/ORDERS", "SHOP/CLICKS", "AUDIT/LOG"] as const;
      for (const path of paths) {
        const [account = "", stream = ""] = path.split("/");
        await addStream(site, path, 0, shortWindow);
        await withBacklog(await site.connect(account), stream, `hub.${stream}`);
      }
      await addMirror(site, "AUDIT/ORDERS", "SHOP/ORDERS");
      await awaitMessages(site, "AUDIT/ORDERS", 60);
      await story.backUp();
      await site.wipe();
      const firstSequences = () =>
        Array.fromAsync([...paths, "AUDIT/ORDERS"], async (path) => {
          const [account = "", stream] = path.split("/");
          return (await jsRequest<StreamFacts>(await site.connect(account), `STREAM.INFO.${stream}`)).state.first_seq;
        });

      const { stdout: plan } = await story.restore(0, "--tail", "--dry-run");
      assert.match(
        plan,
        /To restore now.*SHOP\/CLICKS.*require a full restore.*SHOP\/ORDERS: .*stream "ORDERS" mirrors or sources it/s,
      );
      if (how === "shards")
        await Promise.all([0, 1].map((index) => story.restore(0, "--tail", "--yes", "--shard", `${index}/2`)));
      else if (how === "one run") await story.restoreJson(0, "--tail", "--yes");
      else {
        await story.restore(0, "SHOP/ORDERS", "--yes");
        await story.run(0, "site", "move", "n1", "--yes", ...story.repository, ...site.flags);
        await addStream(site, "SHOP/CLICKS", 0, shortWindow);
        await publishTo(site, "SHOP/CLICKS", 2);
        await story.restore(0, "--tail", "--yes", "--if-exists", "merge");
      }
      assert.deepEqual(await firstSequences(), [1, 51, 51, 1]);
      assert.equal((await work(await site.connect("AUDIT"), "LOG", 10)).length, 10);

      await story.backUp();
      const { stdout: status } = await story.run(3, "status", ...story.repository);
      assert.match(status, /Older messages of 2 streams have not been restored yet/);
      await story.restore(0, "--lost", "--if-exists", "merge", "--yes");
      assert.deepEqual(await firstSequences(), [1, 1, 1, 1]);
      await story.backUp("--fail-until-released");
    });
  }
});

describe("a tail on new servers", () => {
  for (const when of testedCases(["before their first backup"], "after it", "never")) {
    it(`TL-6: gets its history by the printed command, if the site moves there ${when}`, async () => {
      await using shared = await SharedRepository.start();
      const east = await shared.place("east");
      const west = await shared.place("west");
      const texts = await withConnection(east.url, async (nc) => {
        await createStream(nc, { name: "ORDERS", subjects: ["ORDERS.>"], ...shortWindow });
        return await withBacklog(nc, "ORDERS");
      });
      await shared.backUp(east);
      const [history] = (await shared.json<"restore">(west, "restore latest --tail")).loss_report?.only_in_backup ?? [];
      assert.deepEqual([history?.count, history?.site, await read(west.url)], [50, "east", texts.slice(50)]);
      if (when !== "before their first backup") await shared.backUp(west);
      if (when !== "never") {
        await shared.ends(0, west, "site move east --yes");
        assert.match(
          await shared.ends(3, undefined, "status --site east"),
          /Older messages of ORDERS have not been restored/,
        );
        assert.equal(await shared.backUp(west), "east");
        assert.match(
          await shared.ends(3, undefined, "status --site east"),
          /Older messages of ORDERS have not been restored/,
        );
      }
      const said = await shared.ends(0, west, `${ownWords(history?.command).join(" ")} --yes --verbose`);
      assert.deepEqual(await read(west.url), texts);
      await shared.ends(0, undefined, "status");
      await shared.ends(0, undefined, ownWords(/relight release .*/.exec(said)?.[0]).join(" "));
    });
  }
});
