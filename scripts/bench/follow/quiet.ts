import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { inParallel } from "../../../src/system/in-parallel.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { Site } from "./site.ts";

/** Storing a change that was noticed takes up to this. */
const storingMs = 1_000;
const samples = 10;

/** Returns whether a message to a quiet stream among many is stored as soon as the follower has promised for it. */
export async function quiet(count: number): Promise<boolean> {
  await using site = await Site.start("disk");
  const { nc } = site.server;
  const names = Array.from({ length: count }, (_, index) => `Q${index}`);
  const publish = (name: string, payload: string): Promise<unknown> => nc.request(name, payload, { timeout: 60_000 });
  await inParallel(names, 8, async (name) => {
    await createStream(nc, { name, subjects: [name], max_msgs: 1 });
    await publish(name, "one");
  });
  const load = await site.load(1);
  await site.follow("--snapshot-every", "1h");
  while (site.promises.size <= count) await sleep(100);
  await sleep(10_000);
  // The streams are full, so only a payload of another length changes the account's size.
  const cases = [
    { what: "while the account is quiet", payload: "longer", rate: 0, promise: "size_within_ms" },
    { what: "if the account's size stays", payload: "two", rate: 0, promise: "within_ms" },
    { what: "while another stream is busy", payload: "longer", rate: 1_000, promise: "size_within_ms" },
  ] as const;
  let isKept = true;
  for (const { what, payload, rate, promise } of cases) {
    load.publish(rate);
    const delayOf = async (name: string): Promise<number> => {
      const promisedMs = site.promises.get(name)?.[promise] ?? 0;
      await publish(name, payload);
      const began = Date.now();
      const isStored = async (): Promise<boolean> =>
        (await site.repository.log.read(({ from }) => from >= began - 1_000)).chains.has(`$G/${name}`);
      while (!(await isStored()) && Date.now() < began + 180_000) await sleep(100);
      const ms = Date.now() - began;
      isKept &&= ms <= promisedMs + storingMs;
      return ms / 1_000;
    };
    const promisedMs = site.promises.get("Q0")?.[promise] ?? 0;
    // The messages are spread over two of the follower's rounds.
    const delays = await Promise.all(
      Array.from({ length: samples }, (_, index) =>
        sleep((2 * promisedMs * index) / samples).then(() => delayOf(names.splice(randomInt(names.length), 1).join())),
      ),
    );
    const sorted = delays.sort((a, b) => a - b).map((one) => one.toFixed(1));
    console.log(`quiet: one of ${count} streams, ${what}`);
    console.log(`  noticed within ${promisedMs / 1_000} s by its promise; stored after ${sorted.join(", ")} s`);
  }
  const { cpu, peak } = site.usage;
  console.log(`  the follower took ${cpu.toFixed(0)} s of a core and ${(peak / 2 ** 20).toFixed(0)} MiB`);
  console.log(`  it waited for a processor in ${(100 * site.starvedShare).toFixed(0)} % of its working time`);
  return isKept;
}
