// npm run bench -- repack [--days 28] [--each-day 4]
// What the rule costs that deleted messages leave the repository. The store's clock is moved, and the server is real.
import { randomBytes, randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { ErasureStory } from "../../test/support/erasure-story.ts";
import { publishAll } from "../../test/support/publish.ts";

const { values } = parseArgs({
  options: { days: { type: "string", default: "28" }, "each-day": { type: "string", default: "4" } },
});
const days = Number(values.days);
const eachDay = Number(values["each-day"]);
const size = 16 * 1024;
const mebibyte = 2 ** 20 / size;

/** Makes its streams, and returns what happens before each backup. */
type Workload = (erasure: ErasureStory) => Promise<(run: number) => Promise<unknown>>;

const growing: Workload = async (erasure) => {
  await erasure.fill("GROWING", { messages: 64 * mebibyte, size });
  return () => erasure.publish("GROWING", { messages: mebibyte, size });
};
const bucket: Workload = async (erasure) => {
  const keys = 32 * mebibyte;
  await erasure.fill("KEYS", { messages: keys, size, config: { max_msgs_per_subject: 1 } });
  const value = () => ({ subject: `KEYS.${randomInt(keys)}`, payload: randomBytes(size) });
  return () => publishAll(erasure.story.server.nc, Array.from({ length: mebibyte }, value));
};
const ageing: Workload = async (erasure) => {
  await erasure.fill("AGEING", { messages: 64 * mebibyte, size, config: { max_msgs: 64 * mebibyte } });
  return () => erasure.publish("AGEING", { messages: mebibyte, size });
};
const queue: Workload = async (erasure) => {
  await erasure.fill("QUEUE", { messages: mebibyte, size, config: { retention: "workqueue" } });
  return async () => {
    await erasure.story.server.session.api.request("STREAM.PURGE.QUEUE", { keep: mebibyte / 4 });
    await erasure.publish("QUEUE", { messages: mebibyte, size });
  };
};
const erasing: Workload = async (erasure) => {
  const grow = await growing(erasure);
  return async (run) => {
    await grow(run);
    if (run % (7 * eachDay) === 0) await erasure.erase("GROWING", 1 + ((run * 997) % (64 * mebibyte)));
  };
};

const cases: Readonly<Record<string, readonly Workload[]>> = {
  "a stream that only grows": [growing],
  "the same, with one erasure a week": [erasing],
  "a stream that drops its oldest messages": [ageing],
  "a work queue": [queue],
  "a bucket whose keys are overwritten at random": [bucket],
  "the first and the last three together": [growing, ageing, queue, bucket],
};

console.log("| streams | MiB written without repacks | MiB of repacks | most in one backup |\n|---|---|---|---|");
for (const [name, workloads] of Object.entries(cases)) {
  await using erasure = await ErasureStory.start("2.15");
  const steps = await Array.fromAsync(workloads, (workload) => workload(erasure));
  let added = 0;
  let repacked = 0;
  let most = 0;
  for (let run = 0; run <= days * eachDay; run++) {
    const { snapshot, repack } = await erasure.backUp();
    [added, repacked, most] = [added + snapshot.addedBytes, repacked + repack.bytes, Math.max(most, repack.bytes)];
    if (run % eachDay === 0) await erasure.forgetOlder();
    for (const step of steps) await step(run);
    erasure.wait(24 / eachDay);
  }
  const cells = [added - repacked, repacked, most].map((bytes) => Math.round(bytes / 2 ** 20));
  console.log(`| ${[name, ...cells].join(" | ")} |`);
}
