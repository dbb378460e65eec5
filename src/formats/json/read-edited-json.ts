import { type ErrorCode, RelightError } from "../../errors.ts";
import { JsonFault, type ParsedJson, parseJson } from "./parse-json.ts";

type DecodedText =
  | { readonly kind: "text"; readonly text: string }
  /** It cannot be decoded without guessing. */
  | { readonly kind: "fault"; readonly line: number; readonly reason: string; readonly hint: string };

/**
 * Decodes a JSON document as editors save it: UTF-8 or UTF-16, with or without a byte-order mark. Its first character
 * is ASCII, so a zero byte beside it reveals UTF-16. For any other encoding it returns the line and what to do.
 */
export function decodeText(bytes: Uint8Array): DecodedText {
  const [first, second] = bytes;
  if (first === 0xff && second === 0xfe) return decode(bytes.subarray(2), "utf-16le");
  if (first === 0xfe && second === 0xff) return decode(bytes.subarray(2), "utf-16be");
  if (first !== 0 && second === 0) return decode(bytes, "utf-16le");
  if (first === 0 && second !== 0) return decode(bytes, "utf-16be");
  return decode(bytes, "utf-8");
}

function decode(bytes: Uint8Array, encoding: string): DecodedText {
  try {
    return { kind: "text", text: new TextDecoder(encoding, { fatal: true }).decode(bytes) };
  } catch {
    const readable = new TextDecoder(encoding).decode(bytes);
    let line = 1;
    for (let at = readable.indexOf("\ufffd"); at >= 0; at--) if (readable[at] === "\n") line++;
    return {
      kind: "fault",
      line,
      reason: "invalid UTF-8 (the file is probably encoded as Windows-1252 or ISO 8859-1)",
      hint: "Open the file in an editor, check the text, and save it as UTF-8.",
    };
  }
}

export interface EditedJsonOptions {
  /** Name of the file in messages. */
  readonly name: string;
  /** Code of the errors. */
  readonly code: ErrorCode;
  /** See `parseJson`. */
  readonly maxValues?: number;
}

/**
 * Reads a JSON file that people edit and save. Clear content is accepted. Otherwise it throws an error of the given
 * code that names the line and what to do.
 */
export function readEditedJson(bytes: Uint8Array, { name, code, maxValues }: EditedJsonOptions): ParsedJson {
  const text = savedText(bytes, { name, code });
  try {
    return parseJson(text, maxValues);
  } catch (error) {
    if (!(error instanceof JsonFault)) throw error;
    throw new RelightError(code, `${name} is not valid JSON: line ${error.line}: ${error.message}`, {
      context: { path: name, line: error.line },
      hint: "Fix the JSON syntax and run the command again.",
    });
  }
}

/** The text of a file that an editor or a shell may have saved. Throws an error of the given code, with the line. */
export function savedText(bytes: Uint8Array, { name, code }: EditedJsonOptions): string {
  const decoded = decodeText(bytes);
  if (decoded.kind === "text") return decoded.text;
  throw new RelightError(code, `${name}, line ${decoded.line}: ${decoded.reason}`, {
    context: { path: name },
    hint: decoded.hint,
  });
}
