import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { FactReader } from "../../../src/maintenance/overview/facts.ts";
import { selectStreams } from "../../../src/source/select-streams.ts";
import { StreamReader } from "../../../src/source/stream-reader.ts";
import { countText } from "../../../src/text/text.ts";
import { overviewDocument } from "../../../src/web/server/documents/overview-document.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { measure, median } from "../measure-command.ts";
import { clockMs } from "./clock-ms.ts";
import { isReached, type Load } from "./load.ts";
import { Site, type StoreKind, type Traffic } from "./site.ts";

/** The rounds take turns. Snapshots that come every second are under way for much of the time. */
const phases = ["a quiet stream", "a slow stream", "a load before the start", "snapshots"] as const;
type Phase = (typeof phases)[number];

interface Round {
  readonly phase: Phase;
  readonly site: Site;
  readonly load: Load;
}

interface Result {
  readonly phase: Phase;
  readonly lostMs: number;
  readonly pageMs: number;
  readonly perSecond: number;
  readonly starved: number;
}

const histories = { since: "", pointsOf: () => [], bytesOf: () => null };

/**
 * Kills server and follower under load, and returns whether the promise held. The next round is set up, and the last one
 * is read, while the load runs. That saves time, and makes it no easier for the follower.
 */
export async function kills(kind: StoreKind, rounds: number, traffic: Traffic): Promise<boolean> {
  const began = performance.now();
  const results: Promise<Result>[] = [];
  let next: Promise<Round> | undefined;
  for (let index = 0; index < rounds; index++) {
    const round = await (next ?? setUp(kind, index, traffic));
    const { site, load, phase } = round;
    load.publish(traffic.rate);
    next = index + 1 < rounds ? setUp(kind, index + 1, traffic) : undefined;
    // A load of less than 2 s could not break the promise.
    const longEnough = sleep(randomInt(2_050, 4_200));
    if (phase === "a load before the start") await site.follow().then(() => sleep(randomInt(1_000)));
    await longEnough;
    const kill = { perSecond: load.perSecond, starved: site.starvedShare, at: clockMs(), now: new Date() };
    await Promise.all([site.server.server.kill(), site.kill()]);
    const done = await Promise.all(results);
    if (index > 0 && index % 20 === 0) {
      console.log(
        `  after ${index} rounds: ${(Math.max(...done.map(({ lostMs }) => lostMs)) / 1_000).toFixed(2)} s at most`,
      );
    }
    results.push(judge(round, kill, index % 25 === 3));
  }
  const all = await Promise.all(results);
  const rates = all.map(({ perSecond }) => perSecond);
  const tooLow = all.filter(({ lostMs, pageMs }) => pageMs < lostMs).length;
  console.log(`kills, ${kind}: ${rounds} rounds in ${((performance.now() - began) / 1_000).toFixed(0)} s`);
  console.log(`  ${median(rates)} messages a second in the median, ${Math.min(...rates)} at least`);
  for (const [phase, own] of [...Map.groupBy(all, ({ phase }) => phase), ["all", all] as const]) {
    const lost = own.map(({ lostMs }) => lostMs / 1_000);
    console.log(
      `  ${phase}: lost ${median(lost).toFixed(2)} s in the median, ${Math.max(...lost).toFixed(2)} s at most`,
    );
  }
  const starved = (100 * median(all.map(({ starved }) => starved))).toFixed(0);
  console.log(`  the follower waited for a processor in ${starved} % of its working time`);
  console.log(`  ${countText(all.filter(({ lostMs }) => lostMs > 2_000).length, "round")} lost more than 2 s`);
  console.log(`  the page said less than the loss ${tooLow} times`);
  return all.every(({ lostMs }) => lostMs <= 2_000) && tooLow === 0 && isReached(median(rates), traffic.rate);
}

async function setUp(kind: StoreKind, index: number, { streams }: Traffic): Promise<Round> {
  const phase = phases[index % phases.length] as Phase;
  const site = await Site.start(kind);
  const load = await site.load(streams);
  if (phase === "a slow stream") load.publish(50);
  if (phase !== "a load before the start") await site.follow("--snapshot-every", phase === "snapshots" ? "1s" : "5m");
  return { phase, site, load };
}

/** Reads every message that the repository has. `restores`: it also restores them to an empty server. */
async function judge(
  { phase, site, load }: Round,
  { at, now, ...figures }: Pick<Result, "perSecond" | "starved"> & { readonly at: number; readonly now: Date },
  restores: boolean,
): Promise<Result> {
  await using _site = site;
  const { repository } = site;
  await using other = restores ? await StoryServer.start("2.15") : undefined;
  const restore = other && (await measure(site.command("restore", "latest", "-s", other.server.url)));
  assert.equal(restore?.code ?? 0, 0, restore?.said);
  let lostMs = 0;
  for (const state of await selectStreams(repository, { snapshot: "latest", streams: [] })) {
    const { stream } = state.entry;
    let last = 0;
    const reading = (await StreamReader.open(repository, state)).read(({ rows, count }) => {
      for (let row = 0; row < count; row++) assert.equal(rows.sequence[row], ++last);
    });
    await Array.fromAsync(reading, () => undefined);
    if (other) assert.equal((await other.session.api.streamInfo(stream)).state.messages, last);
    lostMs = Math.max(lostMs, load.lostMs(Number(stream.slice(1)), last, at));
  }
  const facts = await new FactReader(repository).read(now);
  const page = overviewDocument({ facts, now, address: "", trouble: undefined, histories });
  return { phase, lostMs, pageMs: page.total?.lossMs ?? 0, ...figures };
}
