/**
 * Characters that control a terminal, end a line, turn the direction of text or have no shape, and halves of surrogate
 * pairs. A server accepts most of them in a name.
 */
export const hiddenCharacters = /[\p{Cc}\p{Cs}\p{Bidi_Control}\u200b\u2028\u2029\ufeff]/gu;

const hex = (code: number, digits: number): string => code.toString(16).padStart(digits, "0");

/** Replaces hidden characters by codes, such as `\x1b` and `\u202e`. Doing it twice changes nothing more. */
export const visibleText = (text: string): string => text.replace(hiddenCharacters, codeOf);

/** The same for a text of several lines. */
export const visibleLines = (text: string): string =>
  text.replace(hiddenCharacters, (character) => (character === "\n" ? character : codeOf(character)));

function codeOf(character: string): string {
  const code = character.charCodeAt(0);
  // U+DC80 to U+DCFF stand for the bytes of a subject that are not UTF-8.
  const isByte = code <= 0xff || (code >= 0xdc80 && code <= 0xdcff);
  return isByte ? `\\x${hex(code & 0xff, 2)}` : `\\u${hex(code, 4)}`;
}

/** The name of a stream that was typed as `visibleText` shows it. No stream has a backslash in its name. */
export const shownName = (typed: string): string =>
  typed.replace(/\\(?:x[0-9a-f]{2}|u[0-9a-f]{4})/g, (code) => {
    const character = String.fromCharCode(Number.parseInt(code.slice(2), 16));
    return visibleText(character) === code ? character : code;
  });

/** Those that `JSON.stringify` leaves raw. Without Unicode's properties, the search is several times faster. */
const rawInJson = /[\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]/g;

/** JSON on one line without a raw hidden character. It parses to the same values as that of `JSON.stringify`. */
export function visibleJson(value: unknown): string {
  return JSON.stringify(value).replace(rawInJson, (character) => `\\u${hex(character.charCodeAt(0), 4)}`);
}
