import { createHash, randomBytes } from "node:crypto";
import { type Outgoing, publishAll } from "./publish.ts";
import { RepositoryStory } from "./repository-story.ts";
import { createStream } from "./stream-setup.ts";

export const objectName = "june report.pdf";

/** The content of the object in OBJ_files. */
export const objectBytes = randomBytes(300_000);

/** A server with a stream, a KV bucket and an object store, and a repository that is not encrypted. */
export async function openShop(version: string): Promise<RepositoryStory> {
  const story = await RepositoryStory.start(version, { encrypted: false });
  const { nc } = story.server;
  await createStream(nc, { name: "ORDERS", subjects: ["orders.>"] });
  await createStream(nc, { name: "KV_users", subjects: ["$KV.users.>"], max_msgs_per_subject: 3 });
  await createStream(nc, { name: "OBJ_files", subjects: ["$O.files.C.>", "$O.files.M.>"] });
  const digest = `SHA-256=${createHash("sha256").update(objectBytes).digest("base64url")}`;
  const description = { name: objectName, nuid: "N1", size: objectBytes.length, chunks: 2, digest };
  await publishAll(nc, [
    { subject: "$O.files.C.N1", payload: objectBytes.subarray(0, 128 * 1024) },
    { subject: "$O.files.C.N1", payload: objectBytes.subarray(128 * 1024) },
    { subject: `$O.files.M.${Buffer.from(objectName).toString("base64url")}`, payload: JSON.stringify(description) },
  ]);
  return story;
}

/** Messages for ORDERS, numbered from `first`, half of them about Europe. */
export const orders = (first: number, count: number): readonly Outgoing[] =>
  Array.from({ length: count }, (_, index) => ({
    subject: `orders.${index % 2 === 0 ? "eu" : "us"}`,
    payload: `order ${first + index}`,
    headers: [["Order", String(first + index)]] as const,
  }));

/** A new value of a key in KV_users. */
export const user = (name: string, payload: string): Outgoing => ({ subject: `$KV.users.${name}`, payload });
