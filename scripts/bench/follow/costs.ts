import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { inParallel } from "../../../src/system/in-parallel.ts";
import { countText } from "../../../src/text/text.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { median } from "../measure-command.ts";
import { Arrivals } from "./arrivals.ts";
import { isReached } from "./load.ts";
import { Site, type StoreKind, type Traffic } from "./site.ts";

const mebibyte = 2 ** 20;

/** The follower's share of a core during some seconds. */
async function shareOf(site: Site, seconds: number): Promise<number> {
  const before = site.usage.cpu;
  const began = performance.now();
  await sleep(seconds * 1_000);
  return (1_000 * (site.usage.cpu - before)) / (performance.now() - began);
}

/**
 * Returns whether following a load stays below half a core and 256 MiB, and whether a kill at any moment would have cost
 * at most 2 s. The time includes a snapshot of most of the messages.
 */
export async function busy(kind: StoreKind, { rate, streams }: Traffic, seconds: number): Promise<boolean> {
  await using site = await Site.start(kind);
  const load = await site.load(streams);
  await site.follow("--snapshot-every", `${Math.round(seconds * 0.6)}s`);
  using arrivals = new Arrivals(site);
  load.publish(rate);
  const share = await shareOf(site, seconds);
  const { peak } = site.usage;
  const { perSecond } = load;
  const snapshots = site.snapshots - 1;
  const { starvedShare } = site;
  await site.kill();
  const lostMs = await arrivals.worstLossMs(load, streams);
  console.log(
    `busy, ${kind}: ${perSecond} messages a second for ${seconds} s, with ${countText(snapshots, "snapshot")}`,
  );
  console.log(`  ${(100 * share).toFixed(0)} % of a core and ${(peak / mebibyte).toFixed(0)} MiB`);
  console.log(`  a kill at the worst moment would have lost ${(lostMs / 1_000).toFixed(2)} s`);
  console.log(`  the follower waited for a processor in ${(100 * starvedShare).toFixed(0)} % of its working time`);
  return share < 0.5 && peak < 256 * mebibyte && lostMs <= 2_000 && snapshots > 0 && isReached(perSecond, rate);
}

/**
 * Returns whether idle streams take under 2 % of a core for each thousand, and whether a message to one of them is
 * stored within 2 s. A tenth of them are buckets, and a tenth have a consumer.
 */
export async function idle(count: number, seconds: number): Promise<boolean> {
  await using site = await Site.start("disk");
  const { nc, session } = site.server;
  const names = Array.from({ length: count }, (_, index) => `S${index}`);
  await inParallel(names, 8, async (name) => {
    await createStream(nc, { name, subjects: [name], ...(name.endsWith("0") && { max_msgs_per_subject: 1 }) });
    await nc.request(name, "one", { timeout: 60_000 });
    const config = { durable_name: "C", ack_policy: "explicit", deliver_policy: "new" };
    if (name.endsWith("1")) await session.api.request(`CONSUMER.CREATE.${name}.C`, { stream_name: name, config });
  });
  await site.follow();
  await sleep(10_000);
  const share = await shareOf(site, seconds);
  const written = site.objectsIn("logs").length;
  console.log(`idle: ${count} streams take ${(100 * share).toFixed(1)} % of a core; ${written} objects were written`);
  const delays: number[] = [];
  for (let round = 0; round < 5; round++) {
    await sleep(1_000 + randomInt(count + 1_000));
    const before = site.objectsIn("logs").length;
    await nc.request(names[randomInt(count)] as string, "two");
    const began = performance.now();
    while (site.objectsIn("logs").length === before && performance.now() < began + 120_000) await sleep(20);
    delays.push((performance.now() - began) / 1_000);
  }
  console.log(`  a message to one of them was stored after ${delays.map((one) => one.toFixed(1)).join(", ")} s`);
  return share < 0.02 * Math.max(1, count / 1_000) && written === 0 && Math.max(...delays) <= 2;
}

/** Takes turns without and with a follower, so that both meet the same machine. */
export async function publishers({ rate, streams }: Traffic, seconds: number): Promise<boolean> {
  const turns = 3;
  const results = { without: [] as number[][], with: [] as number[][] };
  for (let turn = 0; turn < 2 * turns; turn++) {
    await using site = await Site.start("disk");
    const load = await site.load(streams);
    if (turn % 2 === 1) await site.follow();
    load.publish(rate);
    await sleep((seconds * 1_000) / (2 * turns));
    const paced = [load.perSecond, ...load.latenciesMs([0.5, 0.99])];
    load.publish(Number.POSITIVE_INFINITY);
    await sleep((seconds * 500) / (2 * turns));
    results[turn % 2 === 1 ? "with" : "without"].push([...paced, load.perSecond]);
  }
  for (const [title, rows] of Object.entries(results)) {
    const [paced, usual, slow, most] = [0, 1, 2, 3].map((column) => median(rows.map((row) => row[column] as number)));
    console.log(`publishers ${title} following: at most ${most} messages a second`);
    console.log(`  at ${paced} a second: ${usual?.toFixed(1)} ms in the median, ${slow?.toFixed(1)} ms for 99 %`);
  }
  return true;
}

/** Counts the requests of seconds and of snapshots, and works out a day for several settings. */
export async function requests(): Promise<boolean> {
  for (const rate of [0, 100]) {
    await using site = await Site.start("s3");
    const load = await site.load(1);
    await site.follow("--snapshot-every", "15s");
    load.publish(rate);
    const all = site.s3?.requests ?? [];
    const snapshot = async (count: number): Promise<void> => {
      while (site.snapshots < count) await sleep(20);
    };
    // From one snapshot to the next lies exactly one snapshot, and one merge.
    await snapshot(3);
    const before = all.length;
    const began = performance.now();
    await snapshot(4);
    const everySeconds = (performance.now() - began) / 1_000;
    const kinds = all.slice(before).map(({ method, key, query }) => {
      const billedMethod = method === "HEAD" ? "GET" : method;
      const kind = query.has("list-type") ? "LIST" : billedMethod;
      return { kind, isSmall: /logs\/[^-]+-[^-]+-\d+$/.test(key) };
    });
    const count = (kind: string, isSmall: boolean): number =>
      kinds.filter((one) => one.kind === kind && one.isSmall === isSmall).length;
    console.log(`requests a day, ${rate ? "always busy" : "idle"}:`);
    for (const minutes of [1, 5, 60]) {
      const day = (kind: string): number => {
        // Each small object is deleted, but only after a minute, which this run does not wait for.
        const small = count(kind === "DELETE" ? "PUT" : kind, true);
        return Math.round((small * 86_400) / everySeconds + (count(kind, false) * 1_440) / minutes);
      };
      const counts = ["PUT", "LIST", "GET", "DELETE"].map((kind) => `${day(kind)} ${kind}`).join(", ");
      console.log(`  a snapshot every ${minutes} min: ${counts}`);
    }
  }
  return true;
}
