import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { seededRandom } from "../support/kernel-samples.ts";
import type { RelightRun } from "../support/relight-process.ts";
import { type Place, read, SharedRepository, write } from "../support/sites.ts";
import { isLong, testSeed } from "../support/tested-versions.ts";

const stories = Number(process.env.RELIGHT_STORIES ?? (isLong ? 6 : 3));
const steps = isLong ? 60 : 14;
const streams = ["ORDERS", "EVENTS"];
const namings = [["prod", "staging"], [], ["nats-0", "nats-0"]] as const;

interface Site {
  readonly label: string;
  readonly place: Place;
  /** What the repository calls it. */
  name: string;
  /** Messages of the other site that somebody has brought here on purpose. */
  readonly invited: Set<string>;
}

/** The undos that a command suggests, without the flags for the repository and the server. */
const adviceIn = ({ stdout, stderr }: RelightRun): readonly string[] =>
  [...`${stdout}${stderr}`.matchAll(/relight ((?:undo|restore) .*?) -r /g)].map(([, words = ""]) =>
    words.replaceAll("'", ""),
  );

/** Two sites share a repository. Whoever follows the advice is connected to either of them. */
async function tell(seed: number, log: string[]): Promise<{ readonly followed: number }> {
  const random = seededRandom(seed);
  const pick = <One>(some: readonly One[]): One => some[Math.floor(random() * some.length)] as One;
  await using shared = await SharedRepository.start();
  const names = namings[seed % namings.length] ?? [];
  const sites = await Array.fromAsync(["a", "b"], async (label, at): Promise<Site> => {
    return { label, place: await shared.place(names[at]), name: "", invited: new Set() };
  });
  let [count, followed] = [0, 0];
  const publish = (site: Site, stream = pick(streams)): Promise<unknown> =>
    write(
      site.place.url,
      [0, 1, 2].map(() => `${site.label} ${++count}`),
      stream,
    );
  for (const site of sites) for (const stream of streams) await publish(site, stream);
  for (const site of sites) site.name = (await shared.backUp(site.place)).replace("new ", "");
  assert.notEqual(sites[0]?.name, sites[1]?.name);

  const run = async (site: Site | undefined, words: string): Promise<RelightRun> => {
    const result = await shared.run(site?.place, words);
    log.push(`${site?.label ?? "-"}: ${words} => ${result.code} ${result.stderr.trim().split("\n", 2).join(" | ")}`);
    assert.doesNotMatch(result.stderr, /INTERNAL|a fault of Relight/);
    return result;
  };
  const follow = async (result: RelightRun): Promise<void> => {
    for (const advice of adviceIn(result)) {
      await run(pick(sites), `${advice} --yes`);
      followed++;
    }
  };
  const backUp = async (site: Site): Promise<void> => {
    const result = await run(site, "backup --allow-empty");
    assert.doesNotMatch(result.stderr, /new site|taken turns/);
    const { snapshots } = await shared.json<"snapshots">(undefined, "snapshots");
    assert.equal(snapshots.at(-1)?.site, site.name, result.stdout + result.stderr);
    await follow(result);
  };
  const safety = `--safety-dir ${shared.directory}`;
  const moves: Readonly<Record<string, (site: Site, other: Site) => Promise<unknown>>> = {
    publish: (site) => publish(site),
    "publish more": (site) => publish(site),
    backUp,
    "back up again": backUp,
    purge: ({ place }) => place.api(`STREAM.PURGE.${pick(streams)}`).catch(() => {}),
    delete: ({ place }) => place.api(`STREAM.DELETE.${pick(streams)}`).catch(() => {}),
    restart: ({ place }) => place.restart(),
    "lose all": ({ place }) => place.restart({ emptyDisk: true }),
    // Without names that differ, only its data can tell a site at a new address.
    move: async (site) => {
      if (names[0] === names[1] && site.invited.size + (sites.find((one) => one !== site)?.invited.size ?? 0) > 0)
        return;
      for (const stream of streams) await publish(site, stream);
      await shared.backUp(site.place);
      await site.place.restart({ newAddress: true });
      await backUp(site);
    },
    "read the list": async () => follow(await run(undefined, "snapshots")),
    "ask undo": async (site) => follow(await run(site, "undo")),
    restore: (site) => run(site, `restore latest --if-exists ${pick(["skip", "merge", "replace"])} --yes ${safety}`),
    "name only the other": async (site, other) => {
      for (const stream of streams) await publish(site, stream);
      const change = pick([
        `undo ${pick(streams)}`,
        "restore latest --if-exists merge",
        `restore latest --if-exists replace ${safety}`,
      ]);
      assert.notEqual((await run(site, `${change} --yes --site ${other.name}`)).code, 0);
    },
    "name both": async (site, other) => {
      if (random() < 0.5) return;
      const stream = pick(streams);
      const before = new Set(await read(site.place.url, stream));
      const mode = pick(["merge", "replace"]);
      await run(
        site,
        `restore latest ${stream} --if-exists ${mode} --yes ${safety} --site ${other.name} --to-site ${site.name}`,
      );
      for (const text of await read(site.place.url, stream)) if (!before.has(text)) site.invited.add(text);
    },
  };
  for (let step = 0; step < steps; step++) {
    const [site, other] = (random() < 0.5 ? sites : sites.toReversed()) as [Site, Site];
    const [title, move] = pick(Object.entries(moves));
    log.push(`${site.label}: ${title}`);
    await move(site, other);
    for (const { label, place, invited } of sites) {
      const texts = (await Promise.all(streams.map((stream) => read(place.url, stream)))).flat();
      assert.deepEqual(
        texts.filter((text) => !text.startsWith(label) && !invited.has(text)),
        [],
        `crossed into ${label}`,
      );
    }
  }
  await shared.ends(0, undefined, "verify --read-data");
  return { followed };
}

describe("two sites with random backups, restores and accidents", () => {
  let followed = 0;
  after(() => assert.ok(followed > 0, "no story has followed any advice"));

  // Each story has its own time limit, because together they can take an hour on a busy machine.
  for (let seed = testSeed; seed < testSeed + stories; seed++) {
    it(`ST-40: no advice brings a message into the other site, and neither is ever taken for a new one; seed ${seed}`, async () => {
      const log: string[] = [];
      const told = await tell(seed, log).catch((error: unknown) => {
        throw new Error(log.join("\n"), { cause: error });
      });
      followed += told.followed;
    });
  }
});
