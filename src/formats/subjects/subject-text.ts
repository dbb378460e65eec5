const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const lenient = new TextDecoder("utf-8", { ignoreBOM: true });
/** The lenient decoder's replacement for bytes that are not UTF-8. */
const replacement = "\ufffd";
const encoder = new TextEncoder();
/** Bytes that are not UTF-8 become unpaired surrogates, which no valid text contains. */
const halfPair = 0xdc00;

/**
 * Converts a subject to text. Servers accept any bytes. Those that are not UTF-8 become the code points U+DC80 to
 * U+DCFF, as with Python's "surrogateescape", and {@link subjectBytes} converts them back.
 */
export function subjectText(bytes: Uint8Array): string {
  // The lenient decoder is faster than the strict one, which matters for every message.
  const text = lenient.decode(bytes);
  return text.includes(replacement) ? exactText(bytes) : text;
}

/** Converts a subject that is not UTF-8 or contains a replacement character. */
function exactText(bytes: Uint8Array): string {
  try {
    return strict.decode(bytes);
  } catch {
    return escaped(bytes);
  }
}

/** Converts text back to the bytes of a subject. */
export function subjectBytes(text: string): Uint8Array {
  if (isText(text)) return encoder.encode(text);
  const bytes: number[] = [];
  for (const char of text) {
    const code = char.codePointAt(0) as number;
    if (code >= 0xdc80 && code <= 0xdcff) bytes.push(code - halfPair);
    else bytes.push(...encoder.encode(char));
  }
  return Uint8Array.from(bytes);
}

/** Whether a subject is valid text, as clients can send it. */
export function isText(subject: string): boolean {
  if (!/[\udc80-\udcff]/.test(subject)) return true;
  // The second half of a valid pair has the same values. With the `u` flag only unpaired ones match.
  return !/[\udc80-\udcff]/u.test(subject);
}

function escaped(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length;) {
    const length = sequenceLength(bytes[at] as number);
    try {
      text += strict.decode(bytes.subarray(at, at + length));
      at += length;
    } catch {
      text += String.fromCharCode(halfPair + (bytes[at] as number));
      at++;
    }
  }
  return text;
}

/** Returns the length of the UTF-8 sequence that a byte begins, if it begins one. */
function sequenceLength(lead: number): number {
  if (lead >= 0xf0) return 4;
  if (lead >= 0xe0) return 3;
  return lead >= 0xc0 ? 2 : 1;
}
