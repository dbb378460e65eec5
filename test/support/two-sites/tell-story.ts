import assert from "node:assert/strict";
import { join } from "node:path";
import { Repository } from "../../../src/repository/repository.ts";
import { DiskStore } from "../../../src/repository/store/disk/disk-store.ts";
import { seededRandom } from "../kernel-samples.ts";
import { read, SharedRepository, write } from "../sites.ts";
import { type Host, liveContent, liveTexts, Operator, type Site } from "./operator.ts";
import { contentOf, StoredSnapshots, storyStreams } from "./stored-snapshots.ts";

export const storyVersions = ["2.15", "2.10"] as const;
const serverNames = [["east", "lab"], [], ["nats-0", "nats-0"]] as const;

type Move = (site: Site, other: Site) => Promise<unknown>;

/**
 * Two sites share a repository and its copy, among old hosts and rehearsals. After each step, every snapshot that nobody
 * has deleted still has its messages, every loss has been reported, and no message has crossed into another site.
 */
export async function tellStory(seed: number, steps: number, log: string[]): Promise<Operator["counts"]> {
  const random = seededRandom(seed);
  const pick = <One>(some: readonly One[]): One => some[Math.floor(random() * some.length)] as One;
  const names = serverNames[seed % 3] ?? [];
  const version = storyVersions[(seed >> 1) % 2];
  const areNamed = seed % 2 === 0;
  log.push(
    `nats-server ${version}, servers ${names.join(" and ") || "without names"}, ${areNamed ? "with" : "without"} --site`,
  );
  await using shared = await SharedRepository.start();
  const copy = new StoredSnapshots(join(shared.directory, "copy"));
  await Repository.init(new DiskStore(copy.address), undefined);
  const operator = new Operator(shared, log, pick);
  const { hosts, sites, stored } = operator;
  let count = 0;
  const publish = (host: Host, stream: string = pick(storyStreams)): Promise<unknown> =>
    write(
      host.place.url,
      [0, 1, 2].map(() => `${host.mark} ${++count}`),
      stream,
    );
  const addHost = async (owner: Site, mark: string, serverName: string | undefined): Promise<Host> => {
    const flag = areNamed ? owner.name : undefined;
    hosts.push({ place: await shared.place(serverName, version), owner, mark, flag, isUp: true });
    return hosts.at(-1) as Host;
  };
  /** What an application does at each start. Before 2.14 that changes the times of creation. */
  const restart = async ({ place }: Host, change = {}): Promise<void> => {
    await place.restart(change);
    for (const name of storyStreams)
      await place.api(`STREAM.UPDATE.${name}`, { name, subjects: [name] }).catch(() => {});
  };
  for (const [at, label] of ["a", "b"].entries()) {
    const site = {
      label,
      serverName: names[at],
      name: `site-${label}`,
      backedUp: [],
      invited: new Set(),
    } as unknown as Site;
    site.host = await addHost(site, label, site.serverName);
    for (const stream of storyStreams) await publish(site.host, stream);
    sites.push(site);
  }
  for (const site of sites) {
    const outcome = await shared.backUp(site.host.place, areNamed ? `--site ${site.name}` : "");
    site.name = outcome.replace(/^new | claims .*/, "");
    site.backedUp = await liveTexts(site.host);
    // On a slow store, a twin's messages are not certain to be older than the other's backup, so Relight asks.
    if (outcome.includes(" claims ")) await operator.answer();
  }
  assert.notEqual(sites[0]?.name, sites[1]?.name);

  const backUp = async (host: Host): Promise<unknown> => {
    if (random() < 0.75) return await operator.backUp(host);
    await publish(host);
    return await operator.runAgent(host);
  };
  const others = (site: Site): readonly Host[] => hosts.filter((host) => host.owner === site && host !== site.host);
  /** Returns whether the restore has brought anything. */
  const restoreOnto = async (host: Host): Promise<boolean> => {
    const { stderr } = await operator.run(host, `restore latest --site ${host.owner.name}`);
    if (!/blocked by a site conflict/.test(stderr)) return (await liveTexts(host)).length > 0;
    await operator.answer();
    return false;
  };
  const safety = `--safety-dir ${shared.directory}`;
  const moves: Readonly<Record<string, Move>> = {
    publish: ({ host }) => publish(host),
    "back up": ({ host }) => backUp(host),
    "back up again": ({ host }) => backUp(host),
    accident: async ({ host }) => {
      if (random() < 0.25) await restart(host, { emptyDisk: true });
      else await host.place.api(`STREAM.${pick(["PURGE", "DELETE"])}.${pick(storyStreams)}`).catch(() => {});
      if (random() < 0.5) await backUp(host);
    },
    restart: async ({ host }) => {
      await restart(host);
      await restart(host);
    },
    "new address": async ({ host }) => {
      // Without names that differ, only its messages can tell a site at a new address.
      await publish(host);
      if ((await operator.backUp(host)) !== 0) return;
      await restart(host, { newAddress: true });
      await operator.backUp(host);
    },
    "fail over": async (site) => {
      await operator.answer();
      const old = site.host;
      const fresh = await addHost(site, site.label, pick([site.serverName, `spare-${hosts.length}`]));
      await old.place[Symbol.asyncDispose]();
      Object.assign(old, { isUp: false, mark: `old-${site.label}` });
      site.host = fresh;
      await restoreOnto(fresh);
      await publish(fresh);
      await operator.backUp(fresh);
      const { snapshots } = await shared.json<"snapshots">(undefined, "snapshots");
      if (snapshots.at(-1)?.site !== site.name || random() < 0.3) await operator.move(site);
    },
    rehearse: async (site) => {
      const rehearsal = await addHost(site, `test-${site.label}`, site.serverName);
      if (random() < 0.7 && !(await restoreOnto(rehearsal))) return;
      if (random() < 0.3) await operator.backUp(site.host);
      await publish(rehearsal);
      await backUp(rehearsal);
    },
    "an old host or a rehearsal is back": async (site, other) => {
      const host = pick([...others(site), ...others(other)]);
      if (!host) return await moves["fail over"]?.(site, other);
      if (!host.isUp || random() < 0.5) await restart(host);
      host.isUp = true;
      if (random() < 0.5) await publish(host);
      return await backUp(host);
    },
    "back once more": (site, other) => (moves["an old host or a rehearsal is back"] as Move)(site, other),
    answer: () => operator.answer(),
    rename: async (site) => {
      const name = `${site.label}-${++count}`;
      assert.equal((await operator.run(undefined, `site rename ${site.name} ${name}`)).code, 0);
      for (const host of hosts) if (host.flag === site.name) host.flag = name;
      site.name = name;
    },
    copy: async () => {
      assert.equal((await operator.run(undefined, `copy --to ${copy.address}`)).code, 0);
      for (const [id, content] of stored.contents) copy.contents.set(id, content);
      for (const { name } of sites) {
        const original = await contentOf(stored.address, "latest", name);
        assert.deepEqual(
          await contentOf(copy.address, "latest", name),
          original,
          `the copy has another latest of ${name}`,
        );
      }
    },
    retention: async () => {
      const { snapshots } = await shared.json<"forget">(undefined, "forget --keep-last 2");
      for (const { id, kept } of snapshots) if (!kept) stored.contents.delete(id);
      for (const _step of [1, 2]) await shared.ends(0, undefined, "prune --grace 0s");
    },
    "read the advice": async ({ host }) => {
      const { stdout, stderr } = await operator.run(pick([undefined, host]), pick(["snapshots", "undo"]));
      await operator.follow(stdout + stderr);
    },
    "name only the other": async ({ host }, other) => {
      for (const stream of storyStreams) await publish(host, stream);
      const change = pick([
        "undo ORDERS",
        "restore latest --if-exists merge",
        `restore latest --if-exists replace ${safety}`,
      ]);
      await operator.run(host, `${change} --yes --site ${other.name}`);
    },
    "name both": async (site, other) => {
      const stream = pick(storyStreams);
      const before = new Set(await read(site.host.place.url, stream));
      const both = `--site ${other.name} --to-site ${site.name}`;
      await operator.run(site.host, `restore latest ${stream} --if-exists merge --yes ${safety} ${both}`);
      for (const text of await read(site.host.place.url, stream)) if (!before.has(text)) site.invited.add(text);
    },
  };
  for (let step = 0; step < steps; step++) {
    const [site, other] = (random() < 0.7 ? sites : sites.toReversed()) as [Site, Site];
    const [title, move] = pick(Object.entries(moves));
    log.push(`${site.label}: ${title}`);
    await move(site, other);
    await stored.check();
    if (title === "copy") await copy.check();
    for (const host of hosts.filter(({ isUp }) => isUp)) await assertNoneCrossed(host);
  }
  await (moves.copy as Move)(...(sites as [Site, Site]));
  await copy.check();
  await shared.ends(0, undefined, "verify --read-data");
  // The server is a reader that shares no code with the backups.
  const [id, content] = pick([...stored.contents].filter(([, one]) => Object.values(one).flat().length > 0));
  const spare = await addHost(sites[0] as Site, "spare", "spare");
  await shared.ends(0, spare.place, `restore ${id}`);
  for (const [stream, texts] of Object.entries(await liveContent(spare))) {
    if (content[stream]?.length) assert.deepEqual(texts, content[stream]);
  }
  return operator.counts;
}

/** Old hosts and rehearsals may have their site's messages, but the site none of theirs. */
async function assertNoneCrossed(host: Host): Promise<void> {
  const { label, invited } = host.owner;
  const isOwn = (mark = ""): boolean => mark === label || (host !== host.owner.host && mark.endsWith(`-${label}`));
  const strangers = (await liveTexts(host)).filter((text) => !isOwn(text.split(" ")[0]) && !invited.has(text));
  assert.deepEqual(strangers, [], `crossed into ${host.mark} at ${host.place.url}`);
}
