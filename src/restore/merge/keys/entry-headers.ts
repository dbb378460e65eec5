import type { HeaderField } from "../../../formats/header-block.ts";

/** On a description that Relight wrote: the nuid whose chunks it purges next. A later run finishes that. */
export const replacesHeader = "Relight-Replaces";

/**
 * The lines of a header block that belong to the value, in Latin-1, which keeps every byte. Headers that begin with
 * `Nats-` belong to one write, and a server would act on them again: it would drop a known message id, roll the history
 * up, or take an old place in a source for its newest. Pure.
 */
export function userHeaders(block: Uint8Array): string {
  if (block.length === 0) return "";
  const lines = Buffer.from(block).toString("latin1").split("\r\n").slice(1);
  return lines.map((line) => (line === "" || line.startsWith("Nats-") ? "" : `${line}\r\n`)).join("");
}

/** The headers of a write that the server accepts only while the key has this revision. Pure. */
export function conditionalHeaders(revision: number, fields: readonly HeaderField[], own = ""): Uint8Array {
  // Servers before 2.11 take the first place where a name occurs, also inside another header.
  const all = [{ name: "Nats-Expected-Last-Subject-Sequence", value: String(revision) }, ...fields];
  const lines = all.map(({ name, value }) => `${name}: ${value}\r\n`).join("");
  return Buffer.from(`NATS/1.0\r\n${lines}${own}\r\n`, "latin1");
}

/** The same headers without their condition, if that is a key without any entry. Otherwise undefined. Pure. */
export function withoutExpectingNew(headers: Uint8Array): Uint8Array | undefined {
  const text = Buffer.from(headers).toString("latin1");
  const rest = text.replace(/^(NATS\/1\.0\r\n)Nats-Expected-Last-Subject-Sequence: 0\r\n/, "$1");
  if (rest === text) return undefined;
  return rest === "NATS/1.0\r\n\r\n" ? new Uint8Array(0) : Buffer.from(rest, "latin1");
}
