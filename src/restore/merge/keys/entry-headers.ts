import type { HeaderField } from "../../../formats/header-block.ts";

/** Set on object metadata that Relight writes: the replaced nuid, so that a later run can finish purging its chunks. */
export const replacesHeader = "Relight-Replaces";

/**
 * The application's header lines, in Latin-1 to preserve every byte. `Nats-` headers are dropped because the server
 * would act on them again: deduplicate the write, roll up the history, or rewind the position of a source. Pure.
 */
export function userHeaders(block: Uint8Array): string {
  if (block.length === 0) return "";
  const lines = Buffer.from(block).toString("latin1").split("\r\n").slice(1);
  return lines.map((line) => (line === "" || line.startsWith("Nats-") ? "" : `${line}\r\n`)).join("");
}

/** The headers of a write that the server accepts only while the key has this revision. Pure. */
export function conditionalHeaders(revision: number, fields: readonly HeaderField[], userLines = ""): Uint8Array {
  // The condition comes first, because servers before 2.11 use the first occurrence of a name, even inside a value.
  const all = [{ name: "Nats-Expected-Last-Subject-Sequence", value: String(revision) }, ...fields];
  const lines = all.map(({ name, value }) => `${name}: ${value}\r\n`).join("");
  return Buffer.from(`NATS/1.0\r\n${lines}${userLines}\r\n`, "latin1");
}

/** Removes the condition that the key does not exist. Undefined if the headers expect another revision. Pure. */
export function withoutExpectingNew(headers: Uint8Array): Uint8Array | undefined {
  const text = Buffer.from(headers).toString("latin1");
  const rest = text.replace(/^(NATS\/1\.0\r\n)Nats-Expected-Last-Subject-Sequence: 0\r\n/, "$1");
  if (rest === text) return undefined;
  return rest === "NATS/1.0\r\n\r\n" ? new Uint8Array(0) : Buffer.from(rest, "latin1");
}
