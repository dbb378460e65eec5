import { hash } from "node:crypto";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { HeardPublish, PlainPublish } from "./publish-spool.ts";

// A swap listens from before the block until after the stream is open again, so at both edges it hears publishes that
// the stream has stored too. No request tells which. They are subtracted by content, and counted where the content is
// gone. Where that leaves a doubt, a publish is rather stored twice than lost.

/** A hash of what a stream keeps of a publish. Servers add and remove headers of their own. Pure. */
export function publishIdentity(
  config: StreamConfig,
  { subject, headers, payload }: Pick<PlainPublish, "subject" | "headers" | "payload">,
): string {
  const fields = Buffer.from(headers)
    .toString()
    .split("\r\n")
    .slice(1)
    .map((line) => line.replace(/\s/g, ""))
    .filter((line) => line !== "" && (!line.startsWith("Nats-") || /^Nats-(?:Msg-Id|Stream-Source|Incr):/.test(line)));
  const content = config.allow_msg_counter ? "" : hash("sha256", payload, "base64");
  return hash("sha256", [config.subject_transform ? "" : subject, ...fields.sort(), content].join("\n"), "base64");
}

/** The messages that a stream stored during one period in which the swap was listening too. */
export interface StoredPeriod {
  readonly identities: readonly string[];
  /** How many further ones it stored, which a consumer or a limit has removed since. */
  readonly removed: number;
  /** How many publishes had been heard at its end. Undefined for the period before the first block. */
  readonly heardBy: number | undefined;
}

/** Whether its messages can be told apart by content, so that no count has to be exact. Pure. */
export const hasDistinctMessages = ({ identities, removed }: StoredPeriod): boolean =>
  removed === 0 && new Set(identities).size === identities.length;

export interface Hearing {
  /** Reads all heard publishes, oldest first. */
  readonly blocks: () => AsyncIterable<readonly HeardPublish[]>;
  readonly periods: readonly StoredPeriod[];
  /** The positions of the publishes that may have missed the stream. The others have certainly reached it. */
  readonly from: number;
  readonly until: number;
}

/** The plain publishes that no stream has stored, oldest first. Throws what `blocks` throws. */
export async function* missedPublishes(hearing: Hearing): AsyncGenerator<PlainPublish> {
  const { periods, from, until } = hearing;
  const stored = new Map<string, number>();
  for (const identity of periods.flatMap(({ identities }) => identities))
    stored.set(identity, (stored.get(identity) ?? 0) + 1);

  // Heartbeats have equal content. The last publishes must claim their stored copies first, or missed ones would.
  const unmatchedAtEnd: number[] = [];
  for await (const [position, { identity }] of numbered(hearing))
    if (position >= until && !take(stored, identity)) unmatchedAtEnd.push(position);

  // A removed message was one of the unmatched publishes: among the first before the block, or the last of its period.
  const claims = periods.map(({ removed, heardBy }) => ({ removed, heardBy, candidates: 0 }));
  if (claims.some(({ removed }) => removed > 0)) {
    const count = (position: number): void => {
      for (const claim of claims) if (position < (claim.heardBy ?? 0)) claim.candidates++;
    };
    for await (const [position] of unmatched(hearing, new Map(stored))) count(position);
    for (const position of unmatchedAtEnd) count(position);
  }
  const wasRemoved = (ordinal: number): boolean =>
    claims.some(({ removed, heardBy, candidates }) =>
      heardBy === undefined ? ordinal < removed : ordinal < candidates && ordinal >= candidates - removed,
    );

  let ordinal = 0;
  for await (const [position, { plain }] of unmatched(hearing, stored))
    if (!wasRemoved(ordinal++) && plain && position >= from) yield plain;
}

async function* numbered({ blocks }: Hearing): AsyncGenerator<readonly [position: number, HeardPublish]> {
  let position = 0;
  for await (const block of blocks()) for (const publish of block) yield [position++, publish];
}

async function* unmatched(hearing: Hearing, stored: Map<string, number>): ReturnType<typeof numbered> {
  for await (const [position, publish] of numbered(hearing))
    if (position < hearing.until && !take(stored, publish.identity)) yield [position, publish];
}

function take(counts: Map<string, number>, identity: string): boolean {
  const count = counts.get(identity) ?? 0;
  if (count > 0) counts.set(identity, count - 1);
  return count > 0;
}
