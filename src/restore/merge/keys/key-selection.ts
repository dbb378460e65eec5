import type { BucketKind } from "../../../archive/read/bucket-content.ts";
import { RelightError } from "../../../errors.ts";
import { SubjectPattern } from "../../../formats/subjects/subject-pattern.ts";
import { shortNameList } from "../../../text/text.ts";
import { wildcardMatcher } from "../../../text/wildcard.ts";
import { entryWord } from "../../plan/keys-plan.ts";
import type { Refusal } from "../../plan/restore-plan.ts";

/**
 * Selects keys by subject patterns, and objects by their names. Names of objects have no tokens, so `*` stands for any
 * text there, also with dots and slashes. Without patterns, everything is selected.
 */
export class KeySelection {
  readonly #kind: BucketKind;
  readonly #tests: ReadonlyMap<string, (name: string) => boolean>;
  readonly #unmatched: Set<string>;

  /** Throws USAGE. */
  constructor(kind: BucketKind, patterns: readonly string[] = []) {
    this.#kind = kind;
    this.#tests = new Map(patterns.map((text) => [text, kind === "objects" ? wildcardMatcher(text) : keyTest(text)]));
    this.#unmatched = new Set(patterns);
  }

  get isAll(): boolean {
    return this.#tests.size === 0;
  }

  /** Whether the name is selected. It also records which patterns have matched, for `refusal`. */
  has(name: string): boolean {
    let isSelected = this.isAll;
    for (const [pattern, test] of this.#tests) {
      if (!test(name)) continue;
      this.#unmatched.delete(pattern);
      isSelected = true;
    }
    return isSelected;
  }

  /** Like `has`, but it records nothing. */
  covers(name: string): boolean {
    return this.isAll || this.#tests.values().some((test) => test(name));
  }

  /** Set if a pattern has matched no name so far. */
  refusal(stream: string): Refusal | undefined {
    if (this.#unmatched.size === 0) return undefined;
    const patterns = shortNameList([...this.#unmatched].map((pattern) => `"${pattern}"`));
    const text = `no ${entryWord(this.#kind)} in "${stream}" or its backup matches ${patterns}`;
    return { code: "no-match", text, hint: patternHint(this.#kind) };
  }
}

const patternHint = (kind: BucketKind): string =>
  kind === "objects"
    ? "Specify the full object name. Use * to match any text, as in 'reports/*.pdf'."
    : "Use NATS wildcards: 'db.*' matches one token after 'db.', and 'db.>' matches one or more.";

function keyTest(text: string): (key: string) => boolean {
  if (!SubjectPattern.isValid(text)) {
    throw new RelightError("USAGE", `invalid key pattern "${text}"`, { hint: patternHint("key-value") });
  }
  const pattern = new SubjectPattern(text);
  return (key) => pattern.covers(key);
}
