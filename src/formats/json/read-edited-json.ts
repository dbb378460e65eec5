import { type ErrorCode, RelightError } from "../../errors.ts";
import { decodeText } from "./decode-text.ts";
import { JsonFault, type ParsedJson, parseJson } from "./parse-json.ts";

export interface EditedJsonOptions {
  /** Name of the file in messages. */
  readonly name: string;
  /** Code of the errors. */
  readonly code: ErrorCode;
}

/**
 * Reads a JSON file that people edit and save. Clear content is accepted. Otherwise it throws an error of the given
 * code that names the line and what to do.
 */
export function readEditedJson(bytes: Uint8Array, { name, code }: EditedJsonOptions): ParsedJson {
  const text = savedText(bytes, { name, code });
  try {
    return parseJson(text);
  } catch (error) {
    if (!(error instanceof JsonFault)) throw error;
    throw new RelightError(code, `${name} is not JSON: line ${error.line}: ${error.message}`, {
      context: { path: name, line: error.line },
      hint: "Correct that line, and run the command again.",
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
