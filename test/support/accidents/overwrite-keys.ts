import { isDeepStrictEqual } from "node:util";
import type { RawBucket } from "../bucket-clients.ts";

const keys = Array.from({ length: 12 }, (_, at) => `db.${at}`);
const values = Object.fromEntries(keys.map((key) => [key, `good ${key}`]));
const overwritten = keys.slice(0, 6);
const deleted = keys.slice(6, 9);
const added = ["db.new1", "db.new2"];

export const fillKeys = (bucket: RawBucket): Promise<void> => bucket.putAll(values);

/** A bad deploy. */
export async function overwriteKeys(bucket: RawBucket): Promise<void> {
  for (const key of [...overwritten, ...added]) await bucket.put(key, `bad ${key}`);
  for (const key of deleted) await bucket.delete(key);
}

/** Each key must have its old value, and one revision more if the accident changed it. */
export async function judgeKeys(bucket: RawBucket): Promise<string[]> {
  const found = Object.fromEntries(Object.entries(await bucket.values()).filter(([key]) => key.startsWith("db.")));
  const revisions = await bucket.subjects(`${bucket.prefix}db.*`);
  const expected = (key: string): number =>
    Number(keys.includes(key)) + 2 * Number([...overwritten, ...deleted, ...added].includes(key));
  const miscounted = [...keys, ...added].filter((key) => revisions[bucket.prefix + key] !== expected(key));
  return [
    ...(isDeepStrictEqual(found, values) ? [] : [`the keys are ${JSON.stringify(found)}`]),
    ...miscounted.map((key) => `${key} has ${revisions[bucket.prefix + key]} revisions, not ${expected(key)}`),
  ];
}
