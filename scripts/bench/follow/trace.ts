import { setTimeout as sleep } from "node:timers/promises";
import { createStream } from "../../../test/support/stream-setup.ts";
import { Site } from "./site.ts";

const targetMegabytes = 100;
const streams = 11;
/** A bucket's consumer and the first snapshot leave events of their own. */
const settleMs = 10_000;
const snapshotsPerDay = 288;

interface Case {
  readonly what: string;
  /** How many of the streams have no message. */
  readonly empty?: number;
  readonly flags?: readonly string[];
  readonly hasTarget?: boolean;
}

const cases: readonly Case[] = [
  { what: "the recording stream is backed up too", hasTarget: true },
  { what: "the recording stream is excluded", flags: ["--exclude", "ADVISORIES"], hasTarget: true },
  { what: "one stream is empty", empty: 1 },
  { what: "all streams are empty", empty: streams },
];

/**
 * Returns whether following eleven idle streams adds at most 100 MB a day to a stream that records advisories. One of
 * them is a bucket, and two have a consumer. Lists come every 30 s, so `seconds` should be a multiple of that.
 */
export async function trace(version: string, seconds: number): Promise<boolean> {
  // The followers are idle, so they do not disturb each other.
  const results = await Promise.all(cases.map((one) => measure(one, version, seconds)));
  console.log(`trace: ${streams} idle streams on ${version}, with a snapshot every 5 minutes`);
  for (const { text } of results) console.log(`  ${text}`);
  return results.every(({ isMet }) => isMet);
}

async function measure(
  { what, empty = 0, flags = [], hasTarget }: Case,
  version: string,
  seconds: number,
): Promise<{ readonly text: string; readonly isMet: boolean }> {
  await using site = await Site.start("disk", { version });
  const { nc, session } = site.server;
  await createStream(nc, { name: "ADVISORIES", subjects: ["$JS.EVENT.ADVISORY.>"] });
  for (let index = 0; index < streams; index++) {
    const name = `S${index}`;
    await createStream(nc, { name, subjects: [name], ...(index === streams - 1 && { max_msgs_per_subject: 1 }) });
    if (index >= empty) await nc.request(name, "one");
    const config = { durable_name: "C", ack_policy: "explicit", deliver_policy: "new" };
    if (index < 2) await session.api.request(`CONSUMER.CREATE.${name}.C`, { stream_name: name, config });
  }
  const recordedBytes = async (): Promise<number> => (await session.api.streamInfo("ADVISORIES")).state.bytes;
  await site.follow("--snapshot-every", "1h", ...flags);
  await sleep(settleMs);
  const before = { bytes: await recordedBytes(), objects: site.objectsIn("logs").length };
  await sleep(seconds * 1_000);
  const idleBytes = (await recordedBytes()) - before.bytes;
  const objects = site.objectsIn("logs").length - before.objects;
  await site.kill();
  // A follower's first snapshot stands in for its regular ones, which ask no more than that.
  const stoppedBytes = await recordedBytes();
  await site.follow(...flags);
  const snapshotBytes = (await recordedBytes()) - stoppedBytes;
  const polling = (idleBytes * 86_400) / seconds / 1e6;
  const snapshots = (snapshotBytes * snapshotsPerDay) / 1e6;
  const shares = `${polling.toFixed(0)} by polls, ${snapshots.toFixed(0)} by snapshots`;
  return {
    text: `${what}: ${(polling + snapshots).toFixed(0)} MB a day (${shares}); ${objects} log objects in ${seconds} s`,
    isMet: !hasTarget || polling + snapshots <= targetMegabytes,
  };
}
