import assert from "node:assert/strict";
import { headers } from "@nats-io/nats-core";
import { eventually } from "../eventually.ts";
import { jsRequest } from "../js-request.ts";
import { publishAll } from "../publish.ts";
import type { StreamFacts } from "../stream-info.ts";
import { settingUp } from "../stream-setup.ts";
import type { SitePart, TestSite } from "./test-site.ts";

/** A stream of a test site, as "account/stream" in the hub or "account/leaf/stream". */
export type StreamPath = `${string}/${string}`;

function split(path: StreamPath): { readonly account: string; readonly part: SitePart; readonly name: string } {
  const [account = "", ...rest] = path.split("/");
  return { account, part: rest[0] === "leaf" && rest.length > 1 ? "leaf" : "hub", name: rest.at(-1) ?? "" };
}

/** The subjects of a stream that {@link addStream} makes begin with this. Leaf connections carry all subjects. */
const prefixOf = (path: StreamPath): string => `${split(path).part}.${split(path).name}`;

/** Creates a stream with subjects of its own, and publishes `messages` to it. */
export async function addStream(site: TestSite, path: StreamPath, messages = 0, config: object = {}): Promise<void> {
  const { account, part, name } = split(path);
  await settingUp(await site.connect(account, part), `STREAM.CREATE.${name}`, {
    name,
    subjects: [`${prefixOf(path)}.>`],
    ...config,
  });
  if (messages > 0 && site.servers.length > 1) await awaitSubjects(site, path);
  await publishTo(site, path, messages);
}

/** Other servers learn of a stream's subjects a moment after it was created. The stream refuses this message. */
async function awaitSubjects(site: TestSite, path: StreamPath): Promise<void> {
  const { account, part } = split(path);
  const connection = await site.connect(account, part);
  const refused = headers();
  refused.set("Nats-Expected-Stream", "none");
  await eventually(() => connection.request(`${prefixOf(path)}.0`, "", { headers: refused, timeout: 2_000 }));
}

/** Publishes messages that differ from all others. */
export async function publishTo(site: TestSite, path: StreamPath, count: number): Promise<void> {
  const { account, part } = split(path);
  const messages = Array.from({ length: count }, (_, index) => ({
    subject: `${prefixOf(path)}.${index % 3}`,
    payload: `${path} ${crypto.randomUUID()}`,
  }));
  await publishAll(await site.connect(account, part), messages);
}

/** How the stream `copy` names `origin` as its mirror or source. Across accounts, both must be in the hub. */
export function linkTo(site: TestSite, origin: StreamPath, copy: StreamPath): object {
  const from = split(origin);
  const to = split(copy);
  if (from.account !== to.account) return { name: from.name, external: site.external(from.account, to.account) };
  return { name: from.name, ...(from.part === to.part ? {} : { external: { api: `$JS.${from.part}.API` } }) };
}

export function addMirror(site: TestSite, path: StreamPath, origin: StreamPath, config: object = {}): Promise<void> {
  return addStream(site, path, 0, { subjects: [], mirror: linkTo(site, origin, path), ...config });
}

/** Creates a stream with sources. It also has subjects of its own. */
export function addSourced(
  site: TestSite,
  path: StreamPath,
  origins: readonly StreamPath[],
  config: object = {},
): Promise<void> {
  return addStream(site, path, 0, { sources: origins.map((origin) => linkTo(site, origin, path)), ...config });
}

export async function infoOf(site: TestSite, path: StreamPath): Promise<StreamFacts> {
  const { account, part, name } = split(path);
  return await jsRequest<StreamFacts>(await site.connect(account, part), `STREAM.INFO.${name}`);
}

/** Waits until a stream has at least so many messages, and fails if it then has more. */
export async function awaitMessages(site: TestSite, path: StreamPath, count: number): Promise<void> {
  const found = await eventually(async () => {
    const { messages } = (await infoOf(site, path)).state;
    assert.ok(messages >= count, `${path} has ${messages} of ${count} messages`);
    return messages;
  });
  assert.equal(found, count, `${path} has ${found} messages instead of ${count}`);
}
