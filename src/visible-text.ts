/**
 * Characters that control a terminal, end a line, turn the direction of text or have no shape, and halves of surrogate
 * pairs. A server accepts most of them in a name.
 */
export const hiddenCharacters = /[\p{Cc}\p{Cs}\p{Bidi_Control}\u200b\u2028\u2029\ufeff]/gu;

const hex = (code: number, digits: number): string => code.toString(16).padStart(digits, "0");

/** Replaces hidden characters by codes, such as `\x1b` and `\u202e`. Doing it twice changes nothing more. */
export function visibleText(text: string): string {
  return text.replace(hiddenCharacters, (character) => {
    const code = character.charCodeAt(0);
    // U+DC80 to U+DCFF stand for the bytes of a subject that are not UTF-8.
    const isByte = code <= 0xff || (code >= 0xdc80 && code <= 0xdcff);
    return isByte ? `\\x${hex(code & 0xff, 2)}` : `\\u${hex(code, 4)}`;
  });
}

/** JSON on one line without a raw hidden character. It parses to the same values as that of `JSON.stringify`. */
export function visibleJson(value: unknown): string {
  return JSON.stringify(value).replace(hiddenCharacters, (character) => `\\u${hex(character.charCodeAt(0), 4)}`);
}
