import { SubjectPattern, subjectsOverlap } from "./subject-pattern.ts";

/**
 * A rule: subjects that match `from` are renamed to `to`, where `{{wildcard(2)}}` or `$2` stands for the second
 * wildcard.
 */
export interface SubjectRule {
  readonly from: string;
  readonly to: string;
}

/**
 * Renames subjects by the first rule that matches; others stay. Works like the server's subject mappings, for whole
 * tokens.
 */
export class SubjectMap {
  readonly #rules: readonly Rule[];

  /** Throws RangeError for an invalid rule. */
  constructor(rules: readonly SubjectRule[]) {
    this.#rules = rules.map(({ from, to }) => {
      if (!SubjectPattern.isValid(from)) throw new RangeError(`"${from}" is not a valid subject pattern`);
      return { from: new SubjectPattern(from), to: targetTokens(from, to) };
    });
  }

  /** Returns the new name of a subject, or of a pattern that one rule covers completely; undefined if no rule does. */
  rename(subject: string): string | undefined {
    for (const { from, to } of this.#rules) {
      const found = from.match(subject);
      if (found) return filled(to, found);
    }
    return undefined;
  }

  /**
   * Returns the filter that matches the same messages after renaming. It stays the same if no rule affects its
   * messages. Returns undefined if only a part of them is renamed, as no single filter would then work.
   */
  renameFilter(filter: string): string | undefined {
    for (const { from, to } of this.#rules) {
      const found = from.match(filter);
      if (found) {
        const renamed = filled(to, found);
        return SubjectPattern.isValid(renamed) && !widens(from, to, found) ? renamed : undefined;
      }
      if (subjectsOverlap(from.text, filter)) return undefined;
    }
    return filter;
  }

  /**
   * Returns the subjects that a stream needs for the renamed messages. Subjects that a rule covers are renamed, others
   * stay, and the new names of partly matched subjects are added. No subject covers another one, as servers require.
   */
  renameStreamSubjects(subjects: readonly string[]): readonly string[] {
    let result: string[] = [];
    const add = (renamed: string): void => {
      const pattern = new SubjectPattern(endAtFullWildcard(renamed));
      if (result.some((other) => new SubjectPattern(other).covers(pattern.text))) return;
      result = [...result.filter((other) => !pattern.covers(other)), pattern.text];
    };
    for (const subject of subjects) add(this.rename(subject) ?? subject);
    for (const { from } of this.#rules) {
      for (const subject of subjects) {
        if (from.covers(subject) || !subjectsOverlap(from.text, subject)) continue;
        add(this.rename(sharedPart(from.text, subject)) as string);
      }
    }
    return result;
  }
}

interface Rule {
  readonly from: SubjectPattern;
  readonly to: readonly string[];
}

function filled(to: readonly string[], found: readonly string[]): string {
  return to.map((token) => (isPlace(token) ? (found[placeIndex(token)] as string) : token)).join(".");
}

/** Whether the renamed filter would match more than before, because the rule's target leaves out a wildcard. */
function widens(from: SubjectPattern, to: readonly string[], found: readonly string[]): boolean {
  const used = new Set(to.filter(isPlace).map(placeIndex));
  const all = from.match(from.text) as string[];
  return found.some((token, index) => token !== all[index] && !used.has(index));
}

/** Returns the pattern of all subjects that two overlapping patterns both match. */
function sharedPart(a: string, b: string): string {
  const left = a.split(".");
  const right = b.split(".");
  for (const [index, token] of left.entries()) {
    if (token === ">") return [...left.slice(0, index), ...right.slice(index)].join(".");
    if (right[index] === ">") break;
    if (token === "*") left[index] = right[index] as string;
  }
  return left.join(".");
}

/**
 * Ends a pattern at its first `>`. A rule may put other tokens after it, but a pattern cannot, so it then matches more.
 */
function endAtFullWildcard(pattern: string): string {
  return pattern.replace(/(^|\.)>\..*$/, "$1>");
}

const isPlace = (token: string): boolean => /^(\$\d+|\{\{\s*wildcard\(\s*\d+\s*\)\s*\}\})$/i.test(token);
const placeIndex = (token: string): number => Number(/\d+/.exec(token)?.[0]) - 1;

function targetTokens(from: string, to: string): readonly string[] {
  const wildcards = from.split(".").filter((token) => token === "*" || token === ">").length;
  const tokens = to.split(".");
  // A `>` in the target stands for the match of the source's last wildcard.
  const places = tokens.map((token) => (token === ">" ? `$${wildcards}` : token));
  for (const [index, token] of places.entries()) {
    const shown = tokens[index];
    if (isPlace(token)) {
      const place = placeIndex(token);
      if (place < 0 || place >= wildcards)
        throw new RangeError(`"${shown}" in "${to}" refers to a wildcard that does not exist in "${from}"`);
    } else if (token === "" || token === "*" || /[ \t\r\n\f]|\{\{|\}\}/.test(token)) {
      throw new RangeError(
        `"${shown}" in "${to}" is not a valid subject token; use $1 for the first wildcard in "${from}"`,
      );
    }
  }
  return places;
}
