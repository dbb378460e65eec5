// Pasted text can have no-break spaces, which `jsonc-parser` rejects.

/** Why and where a text is not valid JSON. */
export class JsonFault extends Error {
  readonly line: number;

  constructor(reason: string, line: number) {
    super(reason);
    this.line = line;
  }
}

export interface ParsedJson {
  readonly value: unknown;
  /** Lines of the fields by path: "config.max_msgs", "config.sources.0.name". */
  readonly lines: ReadonlyMap<string, number>;
}

const white = /[\s\ufeff]*(?:(?:\/\/[^\n]*|\/\*[\s\S]*?\*\/)[\s\ufeff]*)*/y;
// biome-ignore lint/suspicious/noControlCharactersInRegex: a text in JSON holds none
const string = /"[^"\\\u0000-\u001f]*(?:\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})[^"\\\u0000-\u001f]*)*"/y;
const number = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const word = /true|false|null/y;
/** Deeper than any configuration, and safe for the stack. */
export const deepestNesting = 200;
/** No message names a field with a longer path. */
const longestPath = 200;
/** A number in a list takes about this share of the memory of another value. A state can list millions of sequences. */
const listedNumber = 1 / 32;

/**
 * Parses JSON that was edited by hand. Comments and a comma after the last entry are accepted, as their meaning is
 * clear. Duplicate fields are not. Throws JsonFault with the line, but without the text, which may contain passwords.
 * `maxValues` bounds the memory, which the size of the text does not.
 */
export function parseJson(text: string, maxValues = Number.POSITIVE_INFINITY): ParsedJson {
  const lines = new Map<string, number>();
  let at = 0;
  let count = 0;
  let line = 1;
  let counted = 0;
  // Offsets never go back, so each character is counted once.
  const lineAt = (offset: number): number => {
    for (; counted < offset; counted++) if (text[counted] === "\n") line++;
    return line;
  };
  const fail = (reason: string, offset = at): never => {
    throw new JsonFault(reason, lineAt(offset));
  };
  const take = (pattern: RegExp): string | undefined => {
    pattern.lastIndex = at;
    try {
      const [found] = pattern.exec(text) ?? [];
      if (found !== undefined) at += found.length;
      return found;
    } catch {
      // Millions of escapes or comments in a row overflow the stack of the pattern.
      return fail("string or comment is too long");
    }
  };
  const next = (): string => {
    take(white);
    return text[at] ?? "";
  };

  const value = (path: string, depth: number, isListed = false): unknown => {
    if (depth > deepestNesting) fail(`nesting exceeds ${deepestNesting} levels`);
    const first = next();
    count += isListed && first >= "0" && first <= "9" ? listedNumber : 1;
    if (count > maxValues) fail("too many values");
    if (first === "{") return object(path, depth);
    if (first === "[") return array(path, depth);
    if (first === '"')
      return JSON.parse(take(string) ?? fail("unterminated string, or unescaped line break or backslash"));
    const other = take(word) ?? take(number);
    if (other === undefined || /[\w.]/.test(text[at] ?? "")) return fail(unexpected(first));
    return JSON.parse(other);
  };
  const object = (path: string, depth: number): unknown => {
    const fields: [string, unknown][] = [];
    const names = new Set<string>();
    at++;
    while (next() !== "}") {
      const start = at;
      if (text[at] !== '"') fail(unexpected(text[at] ?? ""));
      const name = JSON.parse(take(string) ?? fail("unterminated field name")) as string;
      if (names.has(name)) fail(`duplicate field "${name}"`, start);
      names.add(name);
      const inner = path === "" ? name : `${path}.${name}`;
      if (inner.length <= longestPath) lines.set(inner, lineAt(start));
      if (next() !== ":") fail("expected a colon after the field name");
      at++;
      fields.push([name, value(inner, depth + 1)]);
      if (next() === ",") at++;
      else if (next() !== "}") fail(unexpected(next(), "expected a comma"));
    }
    at++;
    return Object.fromEntries(fields);
  };
  const array = (path: string, depth: number): unknown => {
    const values: unknown[] = [];
    at++;
    while (next() !== "]") {
      values.push(value(`${path}.${values.length}`, depth + 1, true));
      if (next() === ",") at++;
      else if (next() !== "]") fail(unexpected(next(), "expected a comma"));
    }
    at++;
    return values;
  };

  const whole = value("", 0);
  if (next() !== "") fail("unexpected text after the JSON value");
  return { value: whole, lines };
}

/** Says which limit a text goes beyond, if any. It is for large texts, which `JSON.parse` reads without any limit. */
export function excessOf(text: string, maxValues: number): string | undefined {
  let depth = 0;
  let values = 0;
  let isQuoted = false;
  for (let at = 0; at < text.length; at++) {
    const character = text[at];
    if (character === "\\") at++;
    else if (character === '"') isQuoted = !isQuoted;
    else if (isQuoted) continue;
    else if (character === "[" || character === "{") [depth, values] = [depth + 1, values + 1];
    else if (character === "]" || character === "}") depth--;
    else if (character === ",") values++;
    if (depth > deepestNesting) return `nesting exceeds ${deepestNesting} levels`;
    if (values > maxValues) return "too many values";
  }
  return undefined;
}

function unexpected(character: string, otherwise = "unexpected character"): string {
  if (character === "") return "unexpected end of input";
  if (/[“”„‟«»'‘’]/.test(character)) return `strings must use straight double quotes ("), not ${character}`;
  return otherwise;
}
