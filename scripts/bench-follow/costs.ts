import { setTimeout as sleep } from "node:timers/promises";
import { inParallel } from "../../src/in-parallel.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { Load } from "./load.ts";
import { Site } from "./site.ts";

const mebibyte = 2 ** 20;

/** The follower's share of a core during some seconds. */
async function shareOf(site: Site, seconds: number): Promise<number> {
  const [before, began] = [site.usage.cpu, performance.now()];
  await sleep(seconds * 1_000);
  return (1_000 * (site.usage.cpu - before)) / (performance.now() - began);
}

/** Returns whether following a load stays below half a core and 256 MiB. The time includes one snapshot. */
export async function busy(rate: number, seconds: number): Promise<boolean> {
  await using site = await Site.start("disk");
  await createStream(site.server.nc, { name: "S", subjects: ["S"] });
  await site.follow("--snapshot-every", `${Math.round(seconds * 0.7)}s`);
  using load = new Load(site.server.nc, rate);
  const share = await shareOf(site, seconds);
  const { peak } = site.usage;
  console.log(
    `busy: ${load.perSecond} messages a second take ${(100 * share).toFixed(0)} % of a core and ${(peak / mebibyte).toFixed(0)} MiB`,
  );
  return share < 0.5 && peak < 256 * mebibyte;
}

/** Returns whether 1,000 idle streams, a tenth of them buckets, take under 2 % of a core. */
export async function idle(seconds: number): Promise<boolean> {
  await using site = await Site.start("disk");
  const names = Array.from({ length: 1_000 }, (_, index) => `S${index}`);
  await inParallel(names, 8, async (name) => {
    await createStream(site.server.nc, {
      name,
      subjects: [name],
      ...(name.endsWith("0") && { max_msgs_per_subject: 1 }),
    });
    await site.server.nc.request(name, "one", { timeout: 60_000 });
  });
  await site.follow();
  await sleep(10_000);
  const share = await shareOf(site, seconds);
  const written = (await site.repository.store.list("logs/")).length;
  console.log(`idle: 1,000 streams take ${(100 * share).toFixed(1)} % of a core; ${written} objects were written`);
  return share < 0.02 && written === 0;
}

export async function publishers(rate: number, seconds: number): Promise<boolean> {
  await using site = await Site.start("disk");
  await createStream(site.server.nc, { name: "S", subjects: ["S"], max_bytes: 1024 * mebibyte });
  const run = async (perSecond: number): Promise<Load> => {
    using load = new Load(site.server.nc, perSecond);
    await sleep(seconds * 1_000);
    return load;
  };
  for (const title of ["without following", "with following"]) {
    if (title === "with following") await site.follow();
    const paced = await run(rate);
    const fastest = await run(Number.POSITIVE_INFINITY);
    const [usual, slow] = [0.5, 0.99].map((share) => paced.latencyMs(share).toFixed(1));
    console.log(
      `publishers ${title}: at most ${fastest.perSecond} a second; at ${paced.perSecond}, ${usual} ms in the median and ${slow} ms for 99 %`,
    );
  }
  return true;
}

/** Counts the requests of seconds and of snapshots, and works out a day for several settings. */
export async function requests(): Promise<boolean> {
  const everySeconds = 20;
  for (const rate of [0, 100]) {
    await using site = await Site.start("s3");
    await createStream(site.server.nc, { name: "S", subjects: ["S"] });
    await site.follow("--snapshot-every", `${everySeconds}s`);
    using _load = new Load(site.server.nc, rate);
    const all = site.s3?.requests ?? [];
    await sleep(everySeconds * 1_500);
    const before = all.length;
    await sleep(everySeconds * 1_000);
    const kinds = all.slice(before).map(({ method, key, query }) => {
      const kind = query.has("list-type") ? "LIST" : method === "HEAD" ? "GET" : method;
      return { kind, isSmall: /logs\/[^-]+-[^-]+-\d+$/.test(key) };
    });
    const count = (kind: string, isSmall: boolean): number =>
      kinds.filter((one) => one.kind === kind && one.isSmall === isSmall).length;
    for (const minutes of [1, 5, 60]) {
      const day = (kind: string): number => {
        // Each small object is deleted, but only after a minute, which this run does not wait for.
        const small = count(kind === "DELETE" ? "PUT" : kind, true);
        return Math.round((small * 86_400) / everySeconds + (count(kind, false) * 1_440) / minutes);
      };
      const counts = ["PUT", "LIST", "GET", "DELETE"].map((kind) => `${day(kind)} ${kind}`).join(", ");
      console.log(`requests a day, ${rate ? "always busy" : "idle"}, a snapshot every ${minutes} min: ${counts}`);
    }
  }
  return true;
}
