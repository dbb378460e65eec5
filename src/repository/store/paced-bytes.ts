/** Resolves when the rate limit allows this many more bytes. */
export type Pace = (bytes: number) => Promise<void>;

/** How many bytes are sent at a time. */
const partBytes = 64 * 1024;

/** Yields the data in parts, as fast as the rate limit allows. */
export async function* pacedParts(bytes: Uint8Array, pace: Pace): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += partBytes) {
    const part = bytes.subarray(at, at + partBytes);
    await pace(part.length);
    yield part;
  }
}

/** Collects incoming data at the limited rate, which slows down the sender. */
export async function gatherPaced(parts: AsyncIterable<Uint8Array>, pace: Pace): Promise<Uint8Array> {
  const gathered: Uint8Array[] = [];
  for await (const part of parts) {
    await pace(part.length);
    gathered.push(part);
  }
  return Buffer.concat(gathered);
}
