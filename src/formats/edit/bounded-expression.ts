/**
 * The fast path for simple RE2 patterns. V8 compiles an expression to machine code, which scans much faster
 * than re2js, but it backtracks. So it gets only patterns whose work per character has a fixed bound: literals,
 * classes, anchors and alternatives, with repetition only of single characters.
 */
export interface BoundedExpression {
  /** Matches the same valid UTF-8 as the pattern does in Go. */
  readonly expression: RegExp;
  /** The longest text for which the bound holds. */
  readonly maxLength: number;
  /** Whether a part of the pattern can match U+FFFD, which stands for invalid bytes. */
  readonly matchesInvalidBytes: boolean;
}

/** The most characters that V8 may compare for each position in the text, in the worst case. */
const maxSteps = 1024;

const punctuation = String.raw`\\[!-/:-@[-\x60{-~]`;
const classMember = String.raw`(?:[^\\[\]^-]|${punctuation}|\\[tnr]|\\x[\da-fA-F]{2})`;
const characterClass = String.raw`\[\^?(?:${classMember}(?:-${classMember})?|\\[dws])+-?\]`;
const character = String.raw`[^\\[\](){}|^$*+?]|${punctuation}|\\[dwstnr]|\\x[\da-fA-F]{2}|${characterClass}`;
const repetition = String.raw`[?*+]|\{(?:0|[1-9]\d*)(?:,(?:0|[1-9]\d*)?)?\}`;
/** A character with its repetition, or else an operator. No repetition can follow an operator such as `)`. */
const token = new RegExp(String.raw`(${character})(?:(${repetition})\??)?|\((?:\?:)?|[)|^$]|\\b`, "guy");

const shortRepetitions: Readonly<Record<string, string>> = { "?": "{0,1}", "*": "{0,}", "+": "{1,}" };

/** Translates a valid RE2 pattern for V8. Returns undefined unless it is simple. Pure. */
export function boundedExpression(source: string): BoundedExpression | undefined {
  const [, flags = "", body = ""] = /^(?:\(\?(i|s|is|si)\))?(.*)$/s.exec(source) ?? [];
  const tokens = [...body.matchAll(token)];
  if (tokens.map(([text]) => text).join("") !== body) return undefined;
  // When it ignores case, V8 takes the Kelvin sign and the long s for word characters.
  if (flags.includes("i") && tokens.some(([text]) => text === "\\b")) return undefined;

  // The product of all choices is an upper bound for the paths that V8 tries at one position.
  const alternatives = [1];
  let paths = 1;
  let pathLength = 1;
  let openRepetitions = 0;
  let matchesInvalidBytes = false;
  let translated = "";
  for (const [index, [text, atom, repeat = ""]] of tokens.entries()) {
    if (atom === undefined) {
      if (text.startsWith("(")) alternatives.push(1);
      else if (text === "|") alternatives.push((alternatives.pop() ?? 1) + 1);
      else if (text === ")") paths *= alternatives.pop() ?? 1;
      translated += text;
      continue;
    }
    const inJavaScript = translateCharacter(atom, flags);
    translated += inJavaScript + repeat;
    const isBroad = new RegExp(inJavaScript, "u").test("\ufffd");
    matchesInvalidBytes ||= isBroad;
    const [min, max] = repetitionRange(repeat);
    pathLength += min;
    // Nothing can fail after the last token, so its repetition never backtracks.
    if (index === tokens.length - 1) continue;
    if (max < Number.POSITIVE_INFINITY) paths *= max - min + 1;
    // `.*` runs to the end of nearly every text, which would make the worst case the usual one.
    else if (isBroad || ++openRepetitions > 1) return undefined;
  }
  // Top-level alternatives add to the work, and `pathLength` is already their sum.
  if (paths * pathLength > maxSteps) return undefined;
  return {
    expression: new RegExp(translated, flags.includes("i") ? "iu" : "u"),
    // An open repetition has a path for each character of the text. Most of them fail at their first comparison.
    maxLength: openRepetitions > 0 ? maxSteps / paths : Number.POSITIVE_INFINITY,
    matchesInvalidBytes,
  };
}

function repetitionRange(repeat: string): readonly [min: number, max: number] {
  if (repeat === "") return [1, 1];
  const [min = "", max = min] = (shortRepetitions[repeat] ?? repeat).slice(1, -1).split(",");
  return [Number(min), max === "" ? Number.POSITIVE_INFINITY : Number(max)];
}

/** In Go, `.` excludes only `\n`, `\s` is ASCII, and any punctuation may be escaped. */
function translateCharacter(atom: string, flags: string): string {
  if (atom === ".") return flags.includes("s") ? "[^]" : "[^\\n]";
  const translated = atom.replace(/\\(.)/g, (sequence, escaped: string) => {
    if (escaped === "s") return "\\t\\n\\f\\r\\x20";
    return /[a-z]/.test(escaped) ? sequence : `\\x${escaped.charCodeAt(0).toString(16)}`;
  });
  return atom === "\\s" ? `[${translated}]` : translated;
}
