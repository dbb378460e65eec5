import assert from "node:assert/strict";
import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import type { Tolerances } from "../../../test/support/compare-streams.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { runRelight } from "../../../test/support/relight-process.ts";
import {
  addSourced,
  addStream,
  awaitMessages,
  infoOf,
  publishTo,
  type StreamPath,
} from "../../../test/support/site/fill-site.ts";
import { compareSites, readSite } from "../../../test/support/site/read-site.ts";
import { SiteStory } from "../../../test/support/site/site-story.ts";
import { isLong, testedCases, widens } from "../../../test/support/tested-versions.ts";

const accounts = [
  { name: "SHOP", exports: true },
  { name: "AUDIT", importsFrom: ["SHOP"] },
];
/** After the plan, while accounts are pushed, and among the streams. */
const kills = isLong
  ? [{ lines: 1, afterMs: 20 }, { lines: 2 }, { lines: 3, afterMs: 30 }, { lines: 5 }]
  : [{ lines: 2 }, { lines: 5 }];

for (const [version, size, ifExists] of testedCases<readonly [string, 1 | 3, string]>(
  [["2.15", 1, "fail"]],
  ["2.14", 1, "merge"],
  ["2.10", 3, "fail"],
  ["2.15", 3, "fail"],
)) {
  it(`a killed restore of ${size} on ${version} (${ifExists}) is finished from another host, beside publishers and backups`, async () => {
    await using story = await SiteStory.start({ version, size, accounts });
    const { site } = story;
    const kinds = {
      PLAIN: {},
      MEMORY: { storage: "memory" },
      BOUND: { max_bytes: 100_000_000 },
      INTEREST: { retention: "interest" },
    };
    const nc = await site.connect("SHOP");
    for (const [name, config] of Object.entries(kinds)) {
      await addStream(site, `SHOP/${name}`, 0, { ...config, num_replicas: size });
      await jsRequest(nc, `CONSUMER.DURABLE.CREATE.${name}.reader`, {
        stream_name: name,
        config: { name: "reader", durable_name: "reader", ack_policy: "explicit" },
      });
      await publishAll(
        nc,
        Array.from({ length: 100 }, () => ({
          subject: `hub.${name}.large`,
          payload: crypto.getRandomValues(new Uint8Array(20_000)),
        })),
      );
    }
    await addStream(site, "SHOP/SMALL", 5);
    await addStream(site, "AUDIT/NOTES", 5);
    await addSourced(site, "AUDIT/ALL", ["SHOP/SMALL"]);
    await awaitMessages(site, "AUDIT/ALL", 5);
    await story.backUp();
    const before = await readSite(site);
    // Before 2.15, a stream in memory is made anew.
    const isMadeAnew = (id: string): boolean => version !== "2.15" && id.endsWith("MEMORY");
    const tolerate = (id: string): Tolerances => ({
      messageTimes: isMadeAnew(id),
      streamState: isMadeAnew(id) ? ["first_ts", "last_ts"] : [],
    });
    const repository = join(site.directory, "repository");
    const kept = join(site.directory, "kept");
    await cp(repository, kept, { recursive: true });
    for (const kill of kills) {
      await site.wipe();
      // A merge and a backup of the round before have added snapshots.
      await rm(repository, { recursive: true });
      await cp(kept, repository, { recursive: true, preserveTimestamps: true });
      const args = ["--yes", "--if-exists", ifExists];
      assert.ok(await story.killRestore(kill, ...args), "it ended before the kill");
      const added = new Map<string, number>();
      for (const name of await site.connect("SHOP").then(
        () => [...Object.keys(kinds), "SMALL"],
        () => [],
      )) {
        await publishTo(site, `SHOP/${name}`, 1).then(
          () => added.set(name, 1),
          () => {},
        );
      }
      // An agent takes the streams that are not back yet for deleted.
      if (kill === kills.at(-1)) await runRelight(site.directory, ["backup", ...story.repository, ...site.flags]);
      await story.restore(0, ...args);
      added.set("ALL", added.get("SMALL") ?? 0);
      for (const [id, { messages }] of before.streams) {
        await awaitMessages(
          site,
          id.replace("/hub", "") as StreamPath,
          messages.length + (added.get(id.split("/")[2] ?? "") ?? 0),
        );
      }
      const differences = compareSites(before, await readSite(site), tolerate).filter(
        (line) =>
          !(
            added.get(/^\w+\/hub\/(\w+)/.exec(line)?.[1] ?? "") &&
            /was not there before|stream state|pending/.test(line)
          ),
      );
      assert.deepEqual(differences, [], JSON.stringify(kill));
      assert.equal((await infoOf(site, "SHOP/INTEREST")).config.retention, "interest");
    }
  });
}

it(
  "the first backup takes over what a restore has noted, also through another server of the new cluster",
  widens,
  async () => {
    await using story = await SiteStory.start({ version: "2.15", size: 3, accounts: ["SHOP"] });
    const { site } = story;
    await addStream(site, "SHOP/ORDERS", 5);
    await story.backUp();
    await site.wipe();
    const through = (at: number): string[] => [
      ...story.repository,
      ...site.flags,
      "--server",
      site.servers[at]?.url ?? "",
    ];
    await story.run(0, "restore", "latest", "--yes", ...through(0));
    await story.run(0, "backup", ...through(1));
    const { stdout } = await story.run(0, "snapshots", ...story.repository);
    assert.match(stdout, /RESTORE SHOP\/ORDERS at .* from the backup as of [^,]*$/m);
  },
);
