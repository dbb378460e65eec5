import type { StreamInfo } from "../api-types.ts";
import { type FoundMessage, findMessage } from "../capture/find-message.ts";
import { lastStoredBy } from "../capture/last-stored-by.ts";
import type { JetStreamApi } from "../jetstream-api.ts";

/**
 * Looks for a sequence under which a mirror and its origin have different messages, in at most `samples` places. What
 * only one of them has is no difference: they may have other limits, and the mirror may lag or filter. Throws what
 * `findMessage` throws.
 */
export async function differingSequence(
  api: JetStreamApi,
  { mirror, origin }: { readonly mirror: StreamInfo; readonly origin: StreamInfo },
  samples: number,
): Promise<number | undefined> {
  const first = Math.max(mirror.state.first_seq, origin.state.first_seq);
  const last = Math.min(mirror.state.last_seq, origin.state.last_seq);
  if (mirror.state.messages === 0 || origin.state.messages === 0 || first > last) return undefined;
  // An origin that is younger than its mirror was created again or restored. They part with its first new message.
  const born = Date.parse(origin.created);
  const parting = born > Date.parse(mirror.created) ? [(await lastStoredBy(api, origin, born)) + 1] : [];
  const places = new Set([
    last,
    ...parting.filter((one) => one > first && one < last),
    ...spread(first, last, samples),
  ]);
  const compared = new Set<number>();
  for (const seq of [...places].slice(0, samples)) {
    const copied = await findMessage(api, mirror, { seq, next_by_subj: ">" });
    if (!copied || copied.seq > last || compared.has(copied.seq)) continue;
    compared.add(copied.seq);
    const original = await findMessage(api, origin, { seq: copied.seq });
    if (original && !isSame(copied, original, origin)) return copied.seq;
  }
  return undefined;
}

/** The first sequence, then ever further back from the last one, where an accident is likely, then evenly. */
function* spread(first: number, last: number, count: number): Generator<number> {
  yield first;
  for (let back = 1; last - back > first; back *= 2) yield last - back;
  for (let parts = 2; parts <= 2 * count; parts *= 2) {
    for (let part = 1; part < parts; part += 2) yield first + Math.round(((last - first) * part) / parts);
  }
}

/**
 * A mirror keeps the time of a message, but may change its subject and headers. A stream in memory may have been restored
 * by publishing its messages again, with new times.
 */
function isSame(copied: FoundMessage, original: FoundMessage, { config }: StreamInfo): boolean {
  const one = copied.payload;
  const other = original.payload;
  const hasSamePayload = !one || !other || Buffer.compare(one, other) === 0;
  return hasSamePayload && (copied.timeMs === original.timeMs || config.storage === "memory");
}
