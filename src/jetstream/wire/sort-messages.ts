const lineFeed = 10;
const space = 32;
const zero = 48;
const letterH = 72;
const letterM = 77;

export interface SortedMessages {
  /** How many bytes from the start were sorted. */
  readonly taken: number;
  /** For each subscription, the start and the end of each of its messages. */
  readonly places: ReadonlyMap<number, readonly number[]>;
}

/**
 * Finds the whole messages of some subscriptions at the start of what a connection has received. It stops at anything
 * else. This runs for each message, so it makes no strings. Pure.
 */
export function sortMessages(bytes: Uint8Array, sids: Pick<ReadonlySet<number>, "has">): SortedMessages {
  const places = new Map<number, number[]>();
  let taken = 0;
  while (bytes[taken] === letterM || bytes[taken] === letterH) {
    // The line is "MSG <subject> <sid> [<reply>] <size>", or "HMSG" with two sizes. The last one is the total.
    let at = taken;
    let spaces = 0;
    let number = 0;
    let sid = 0;
    for (; at < bytes.length && bytes[at] !== lineFeed; at++) {
      const byte = bytes[at] as number;
      if (byte === space) {
        if (++spaces === 3) sid = number;
        number = 0;
      } else if (byte >= zero) number = 10 * number + byte - zero;
    }
    const end = at + 1 + number + 2;
    if (end > bytes.length || bytes[end - 1] !== lineFeed || !sids.has(sid)) break;
    const own = places.get(sid);
    if (own) own.push(taken, end);
    else places.set(sid, [taken, end]);
    taken = end;
  }
  return { taken, places };
}

/** Copies the messages of one subscription together, into `memory`, which is as large as all. */
export function joinMessages(bytes: Buffer, places: readonly number[], memory: Buffer): Buffer {
  let used = 0;
  for (let index = 0; index < places.length; index += 2) {
    used += bytes.copy(memory, used, places[index], places[index + 1]);
  }
  return memory.subarray(0, used);
}
