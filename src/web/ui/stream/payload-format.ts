import { hexBytes } from "../../../text/payload-text.ts";
import { visibleText } from "../../../text/visible-text.ts";

/** Escapes the characters that are invisible or reorder text, but keeps tabs and line breaks. */
export const visiblePayload = (text: string): string => text.replace(/[^\t\r\n]+/g, visibleText);

const jsonToken = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;
/** Deeper levels are not indented further, or the output would grow quadratically. */
const maxIndent = 32;

/**
 * Indents a JSON object or array. It changes only whitespace, because parsing would round large numbers, drop duplicate
 * keys and reorder numeric ones. Undefined for any other text.
 */
export function formatJson(text: string): string | undefined {
  if (!isJsonContainer(text)) return undefined;
  let depth = 0;
  const newline = (): string => `\n${"  ".repeat(Math.min(depth, maxIndent))}`;
  const format = (token: string): string => {
    if (token === "{" || token === "[") {
      depth++;
      return token + newline();
    }
    if (token === "}" || token === "]") {
      depth--;
      return newline() + token;
    }
    if (token === ",") return token + newline();
    if (token === ":") return ": ";
    return token.startsWith('"') ? token : token.replace(/\s+/, "");
  };
  return (text.match(jsonToken) ?? []).map(format).join("");
}

function isJsonContainer(text: string): boolean {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null;
  } catch {
    return false;
  }
}

const bytesPerLine = 16;

/** The layout of `hexdump -C`. */
export function hexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let offset = 0; offset < bytes.length; offset += bytesPerLine) {
    const row = bytes.subarray(offset, offset + bytesPerLine);
    const hex = `${hexBytes(row.subarray(0, 8))}  ${hexBytes(row.subarray(8))}`.padEnd(3 * bytesPerLine);
    const ascii = String.fromCharCode(...row).replace(/[^ -~]/g, ".");
    lines.push(`${offset.toString(16).padStart(8, "0")}  ${hex}  |${ascii}|`);
  }
  return lines.join("\n");
}
