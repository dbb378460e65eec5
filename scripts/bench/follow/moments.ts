import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { RawBucket } from "../../../test/support/bucket-clients.ts";
import { momentOf, valuesIn } from "../../../test/support/following.ts";
import { measure } from "../measure-command.ts";
import { Site } from "./site.ts";

/** Compares a bucket with history 1 at random moments with a model. Returns whether all were equal. */
export async function moments(count: number, seconds: number): Promise<boolean> {
  await using site = await Site.start("disk");
  const bucket = await RawBucket.create(site.server.nc, "B");
  await bucket.put("k0", "first");
  await site.follow("--snapshot-every", "8s");
  await sleep(200);
  const writes: { readonly key: string; readonly value: string; readonly from: number; readonly to: number }[] = [];
  for (const until = Date.now() + seconds * 1_000; Date.now() < until; await sleep(randomInt(1, 20))) {
    const key = `k${randomInt(20)}`;
    const value = randomInt(10) === 0 ? "" : `v${writes.length}`;
    const from = Date.now();
    if (value) await bucket.put(key, value);
    else if (randomInt(2)) await bucket.delete(key);
    else await bucket.purge(key);
    writes.push({ key, value, from, to: Date.now() + 1 });
  }
  await sleep(2_500);
  await site.kill();
  // At these times no write was under way, so the model is certain.
  const gaps = writes.flatMap(({ to }, index) => (to < (writes[index + 1]?.from ?? 0) ? index : []));
  let wrong = 0;
  let warned = 0;
  for (let done = 0; done < count; done++) {
    const index = gaps[randomInt(gaps.length)] as number;
    const at = new Date(randomInt(writes[index]?.to ?? 0, writes[index + 1]?.from ?? 0));
    const model = {
      k0: "first",
      ...Object.fromEntries(writes.slice(0, index + 1).map(({ key, value }) => [key, value])),
    };
    const moment = await momentOf(site.repository, "KV_B", at);
    if (moment.warnings.length > 0) warned++;
    if (!isDeepStrictEqual(valuesIn(moment), model)) wrong++;
    // The command reads in the same way, but takes a while to start.
    const { key, value } = writes[index] as (typeof writes)[number];
    if (done % 200 > 0 || !value) continue;
    const { said } = await measure(site.command("cat", at.toISOString(), "KV_B", key));
    if (!new RegExp(`${value}\\b`).test(said)) wrong++;
  }
  console.log(
    `moments: ${count} among ${writes.length} writes to 20 keys; ${wrong} differ from the model, ${warned} had a warning`,
  );
  return wrong === 0;
}
