import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { NatsConnection } from "@nats-io/nats-core";
import { compareStreams, type Tolerances } from "../compare-streams.ts";
import { describeDifference } from "../difference.ts";
import { JsApiError, jsRequest } from "../js-request.ts";
import { MessageTable } from "../message-table.ts";
import { readConsumers } from "../read-consumers.ts";
import type { StreamContents } from "../read-stream.ts";
import type { StreamFacts } from "../stream-info.ts";
import type { TestSite } from "./test-site.ts";

/** All that a site holds. It is read with plain requests and from the resolvers' files, without the product's code. */
export interface SiteContents {
  /** By "server/account", such as "n1/SHOP". */
  readonly jwts: ReadonlyMap<string, string>;
  /** By "account/part/stream", such as "SHOP/hub/ORDERS". */
  readonly streams: ReadonlyMap<string, StreamContents>;
}

/** Reads a site that nobody writes to. An account that no resolver has is read as empty. */
export async function readSite(site: TestSite): Promise<SiteContents> {
  const jwts = new Map<string, string>();
  const names = new Map(site.accounts.map(({ key, name }) => [`${key}.jwt`, name]));
  let resolvers = 0;
  for (const server of site.servers) {
    const directory = site.resolverDirectory(server.name);
    const files = await readdir(directory).catch(() => undefined);
    if (files) resolvers++;
    for (const file of files ?? []) {
      if (file === `${site.system.key}.jwt`) continue;
      jwts.set(`${server.name}/${names.get(file) ?? file}`, await readFile(join(directory, file), "utf8"));
    }
  }
  const streams = new Map<string, StreamContents>();
  for (const { name } of site.accounts) {
    if (resolvers > 0 && !site.servers.some((server) => jwts.has(`${server.name}/${name}`))) continue;
    for (const part of site.partsOf(name)) {
      const nc = await site.connect(name, part);
      const read = await Promise.all((await streamNames(nc)).map((stream) => readOneStream(nc, stream)));
      for (const stream of read) streams.set(`${name}/${part}/${stream.name}`, stream);
    }
  }
  return { jwts, streams };
}

/** Returns one line for each difference. `tolerate` gets names such as "SHOP/hub/ORDERS". */
export function compareSites(
  before: SiteContents,
  after: SiteContents,
  tolerate: (stream: string) => Tolerances = () => ({}),
): string[] {
  const lines: string[] = [];
  for (const id of new Set([...before.jwts.keys(), ...after.jwts.keys()])) {
    const was = before.jwts.get(id);
    const is = after.jwts.get(id);
    const change = was === undefined ? "is new" : "differs";
    if (was !== is) lines.push(`the JWT ${id} ${is === undefined ? "is missing" : change}`);
  }
  for (const id of new Set([...before.streams.keys(), ...after.streams.keys()])) {
    const was = before.streams.get(id);
    const is = after.streams.get(id);
    if (was && is)
      lines.push(...compareStreams(was, is, tolerate(id)).map((one) => `${id}: ${describeDifference(one)}`));
    else lines.push(`the stream ${id} ${is ? "is new" : "is missing"}`);
  }
  return lines;
}

async function streamNames(nc: NatsConnection): Promise<readonly string[]> {
  const names: string[] = [];
  for (;;) {
    const page = await jsRequest<{ total: number; streams: string[] | null }>(nc, "STREAM.NAMES", {
      offset: names.length,
    });
    names.push(...(page.streams ?? []));
    if (!page.streams?.length || names.length >= page.total) return names;
  }
}

interface StoredMessage {
  readonly seq: number;
  readonly subject: string;
  readonly time: string;
  readonly hdrs?: string;
  readonly data?: string;
}

const concurrency = 64;
const noMessage = 10_037;

/** Asks the leader for every sequence. Throws if the messages are not as many as the stream's state says. */
export async function readOneStream(nc: NatsConnection, name: string): Promise<StreamContents> {
  const info = await jsRequest<StreamFacts>(nc, `STREAM.INFO.${name}`);
  const consumers = await readConsumers(nc, name);
  const messages = new MessageTable({ keepContent: false });
  const get = async (seq: number): Promise<StoredMessage | undefined> => {
    try {
      return (await jsRequest<{ message: StoredMessage }>(nc, `STREAM.MSG.GET.${name}`, { seq })).message;
    } catch (error) {
      if (error instanceof JsApiError && error.errCode === noMessage) return undefined;
      throw error;
    }
  };
  const { first_seq: first, last_seq: last } = info.state;
  for (let from = Math.max(first, 1); from <= last; from += concurrency) {
    const count = Math.min(concurrency, last - from + 1);
    for (const one of await Promise.all(Array.from({ length: count }, (_, index) => get(from + index)))) {
      if (one === undefined) continue;
      const headers = Buffer.from(one.hdrs ?? "", "base64");
      const payload = Buffer.from(one.data ?? "", "base64");
      messages.push(one.seq, nanosecondsOf(one.time), one.subject, headers, payload);
    }
  }
  if (messages.length !== info.state.messages) {
    throw new Error(`${name}: ${messages.length} of ${info.state.messages} messages arrived`);
  }
  return { name, info, messages, consumers, method: undefined };
}

function nanosecondsOf(time: string): bigint {
  const [whole = "", fraction = ""] = time.replace("Z", "").split(".");
  return BigInt(Date.parse(`${whole}Z`)) * 1_000_000n + BigInt(fraction.padEnd(9, "0"));
}
