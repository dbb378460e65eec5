import assert from "node:assert/strict";
import { jsRequest } from "../js-request.ts";
import { publishAll } from "../publish.ts";
import { addStream, type StreamPath } from "./fill-site.ts";
import type { AccountChoices } from "./site-account.ts";
import type { TestSite } from "./test-site.ts";

const mebibyte = 2 ** 20;

/** Accounts whose streams reserve the whole quota, after {@link reserveQuotas}. */
export function fullAccounts(replicas = 1): readonly AccountChoices[] {
  const limits = { disk_storage: 2 * mebibyte, mem_storage: -1, streams: 3, consumer: -1 };
  return [
    { name: "FULL", jetStream: { ...limits, disk_storage: 2 * mebibyte * replicas } },
    { name: "STRICT", jetStream: { tiered_limits: { [`R${replicas}`]: { ...limits, max_bytes_required: true } } } },
  ];
}

/** Each account has a stream that is full. The names sort in the order in which they do not fit. */
export async function reserveQuotas(site: TestSite, replicas = 1): Promise<void> {
  const add = async (path: StreamPath, kibibytes: number, max_bytes: number): Promise<void> => {
    await addStream(site, path, 1, { max_bytes, num_replicas: replicas });
    const [account = "", stream] = path.split("/");
    const nc = await site.connect(account);
    const message = { subject: `hub.${stream}.large`, payload: "x".repeat(1024) };
    await publishAll(nc, Array(kibibytes).fill(message));
    const config = { durable_name: "reader", ack_policy: "explicit" };
    await jsRequest(nc, `CONSUMER.CREATE.${stream}.reader`, { stream_name: stream, config });
  };
  await add("FULL/UNBOUNDED", 20, -1);
  for (const account of ["FULL", "STRICT"]) {
    await add(`${account}/A_LARGE`, 200, 1.75 * mebibyte);
    await add(`${account}/B_FILLED`, 300, 0.25 * mebibyte);
  }
  const another = { name: "MORE", max_bytes: 1, num_replicas: replicas };
  await assert.rejects(jsRequest(await site.connect("STRICT"), "STREAM.CREATE.MORE", another), /insufficient storage/);
}
