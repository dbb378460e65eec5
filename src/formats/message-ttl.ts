import { goUnits, parseDuration } from "../time/duration.ts";

const name = /\r\nNats-TTL:[ \t]*([^\r\n]*)/;
const utf8 = new TextDecoder();

/**
 * Returns the `Nats-TTL` of a header block in nanoseconds; `undefined` if it is missing or if a server would reject the
 * value.
 *
 * Source: nats-server server/stream.go (`parseMessageTTL`). The value is a Go duration of at least a second, cut to
 * whole seconds, or a number of seconds.
 */
export function messageTtl(headers: Uint8Array): bigint | "never" | undefined {
  const text = name.exec(utf8.decode(headers))?.[1]?.trim();
  if (text === undefined || text === "") return undefined;
  if (text.toLowerCase() === "never") return "never";
  if (/^[0-9]{1,10}$/.test(text)) return text === "0" ? undefined : BigInt(text) * 1_000_000_000n;
  const ms = parseDuration(text.replace(/^\+(?=\S)/, ""), goUnits) ?? 0;
  // Sums of decimal fractions can be slightly below whole seconds.
  const seconds = Math.floor(ms / 1_000 + 1e-9);
  return seconds < 1 ? undefined : BigInt(seconds) * 1_000_000_000n;
}
