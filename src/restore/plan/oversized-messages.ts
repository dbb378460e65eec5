import { groupDigits } from "../../text/text.ts";
import type { Remark } from "./remarks.ts";
import type { RestoreSource } from "./restore-plan.ts";

/**
 * Warns of messages that the target stores from an archive, but would not accept from a client. No warning does not mean
 * that there are none: older backups record no sizes. Both the plan and the result print the text. Pure.
 */
export function oversizedWarnings(
  stream: string,
  { largestMessage, largestStored = 0 }: RestoreSource,
  maxPayload: number,
): Remark[] {
  const bytes = largestMessage ?? largestStored;
  if (maxPayload === 0 || bytes <= maxPayload) return [];
  const detail = `up to ${groupDigits(bytes)} bytes`;
  const text =
    `some messages of stream "${stream}" (${detail}) ${largestMessage === undefined ? "may " : ""}exceed the server's ` +
    `max_payload of ${groupDigits(maxPayload)} bytes. Applications cannot publish messages of that size, and delivering ` +
    "one over a leaf node connection closes the connection. Raise max_payload in the server configuration";
  return [{ code: "max-payload", text, detail }];
}
