import type { Message } from "../../../formats/message-batches.ts";
import type { StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { limitOf } from "../../../jetstream/limit-of.ts";
import { readAhead } from "../../../system/in-parallel.ts";

/** What a stream holds, in all and under the subjects that are about to get messages. */
export interface Held {
  readonly messages: number;
  readonly bytes: number;
  readonly bySubject: ReadonlyMap<string, number>;
}

export interface Admitted<Item> {
  /** They fit, and leave as much room again for what publishers add meanwhile. The first one only has to fit. */
  readonly now: readonly Item[];
  /** They wait for the next look at the stream. The others have no room. */
  readonly later: readonly Item[];
}

/** Chooses the messages that push no live one out. `reserve`: the room that publishers need, in messages. Pure. */
export function admit<Item extends Pick<Message, "subject">>(
  config: StreamConfig,
  held: Held,
  items: readonly Item[],
  { sizeOf, reserve }: { readonly sizeOf: (item: Item) => number; readonly reserve: number },
): Admitted<Item> {
  const usualBytes = held.bytes / Math.max(1, held.messages);
  const room = {
    messages: limitOf(config.max_msgs) - held.messages - reserve,
    bytes: limitOf(config.max_bytes) - held.bytes - reserve * usualBytes,
  };
  const taken = { messages: 0, bytes: 0, bySubject: new Map<string, number>() };
  const now: Item[] = [];
  for (const [at, item] of items.entries()) {
    const { subject } = item;
    const most = limitOf(config.max_msgs_per_subject);
    const live = held.bySubject.get(subject) ?? 0;
    // Publishers spread over many subjects, so one of them needs only a part of the reserve.
    const ofSubject = most - live - Math.min(reserve, live, Math.floor(most / 10));
    if (ofSubject < 1 || room.messages < 1 || room.bytes < sizeOf(item)) continue;
    const count = (taken.bySubject.get(subject) ?? 0) + 1;
    const isTooMuch =
      2 * (taken.messages + 1) > room.messages ||
      2 * (taken.bytes + sizeOf(item)) > room.bytes ||
      (count > 1 && 2 * count > ofSubject);
    if (isTooMuch && now.length > 0) return { now, later: items.slice(at) };
    taken.messages++;
    taken.bytes += sizeOf(item);
    taken.bySubject.set(subject, count);
    now.push(item);
  }
  return { now, later: [] };
}

/** Asks the stream's leader. The totals come last, so that they are as new as they can be. Throws what the API throws. */
export async function readHeld(
  api: JetStreamApi,
  { name, max_msgs_per_subject }: StreamConfig,
  messages: readonly Pick<Message, "subject">[],
): Promise<Held & { readonly info: StreamInfo }> {
  const subjects = Number.isFinite(limitOf(max_msgs_per_subject))
    ? [...new Set(messages.map(({ subject }) => subject))]
    : [];
  const countOf = async (subject: string): Promise<readonly [string, number]> => {
    const { state } = await api.request<StreamInfo>(`STREAM.INFO.${name}`, { subjects_filter: subject });
    return [subject, (state.subjects as Readonly<Record<string, number>> | undefined)?.[subject] ?? 0];
  };
  const bySubject = new Map(await Array.fromAsync(readAhead(subjects, 16, countOf)));
  const info = await api.streamInfo(name);
  return { messages: info.state.messages, bytes: info.state.bytes, bySubject, info };
}
