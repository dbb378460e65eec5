/**
 * A subject pattern: tokens separated by dots, `*` for one token, `>` for one or more at the end. Source: nats-server
 * server/sublist.go (`subjectIsSubsetMatch`).
 */
export class SubjectPattern {
  readonly text: string;
  readonly #tokens: readonly string[];

  constructor(text: string) {
    this.text = text;
    this.#tokens = text.split(".");
  }

  /** Whether a pattern is valid: no empty tokens, and `>` only at the end. */
  static isValid(text: string): boolean {
    const tokens = text.split(".");
    return tokens.every(
      (token, index) => token !== "" && !/[ \t\r\n\f]/.test(token) && (token !== ">" || index === tokens.length - 1),
    );
  }

  /** Whether the pattern covers `subject`. If that has wildcards, all its matches must be covered. */
  covers(subject: string): boolean {
    return this.match(subject) !== undefined;
  }

  /** Returns what the wildcards match in `subject`, in order; undefined if it does not match. */
  match(subject: string): string[] | undefined {
    const tokens = subject.split(".");
    const found: string[] = [];
    for (const [index, wanted] of this.#tokens.entries()) {
      const token = tokens[index];
      if (token === undefined) return undefined;
      if (wanted === ">") {
        found.push(tokens.slice(index).join("."));
        return found;
      }
      if (token === ">") return undefined;
      if (wanted === "*") found.push(token);
      else if (wanted !== token) return undefined;
    }
    return tokens.length === this.#tokens.length ? found : undefined;
  }
}

/**
 * Whether any subject could match both patterns. Tokens are compared one by one; `*` matches one token, `>` one or more
 * at the end. Source: nats-server `server/sublist.go` (`SubjectsCollide`).
 */
export function subjectsOverlap(a: string, b: string): boolean {
  const left = a.split(".");
  const right = b.split(".");
  for (let index = 0; ; index++) {
    const one = left[index];
    const other = right[index];
    if (one === undefined || other === undefined) return one === other;
    if (one === ">" || other === ">") return true;
    if (one !== other && one !== "*" && other !== "*") return false;
  }
}
