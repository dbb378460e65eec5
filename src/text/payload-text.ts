import { visibleJson } from "./visible-text.ts";

/** Protobuf and UTF-16 are often valid UTF-8. Their control characters tell them from text. */
const binaryCharacter = /[^\P{Cc}\t\n\r]/u;

/** The first `maxBytes` of a payload as text. Undefined if they are binary. */
export function decodePayload(payload: Uint8Array, maxBytes: number): string | undefined {
  // A cut may split a character, which `stream` permits.
  const stream = payload.length > maxBytes;
  try {
    const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
    const text = decoder.decode(payload.subarray(0, maxBytes), { stream });
    return binaryCharacter.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

export const hexBytes = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");

const previewBytes = { text: 200, binary: 32 };

/** The start of a payload on one line that is safe for a terminal: a quoted string, or hex bytes. */
export function previewPayload(payload: Uint8Array): string {
  const text = decodePayload(payload, previewBytes.text);
  const limit = text === undefined ? previewBytes.binary : previewBytes.text;
  const preview = text === undefined ? `hex ${hexBytes(payload.subarray(0, limit))}` : visibleJson(text);
  return payload.length > limit ? `${preview} (first ${limit} bytes)` : preview;
}
