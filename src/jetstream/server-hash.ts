import { createHash } from "node:crypto";

const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/** The eight characters that servers make of a name or a time. Source: nats-server `server/events.go` (`getHash`). */
export function serverHash(text: string): string {
  const hash = createHash("sha256").update(text).digest().subarray(0, 8);
  return [...hash].map((byte) => digits[byte % digits.length]).join("");
}
