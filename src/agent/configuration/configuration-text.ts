import { dirname, resolve } from "node:path";
import { type Document, isAlias, isNode, LineCounter, type Node, parseDocument, visit, type YAMLError } from "yaml";
import { RelightError } from "../../errors.ts";

/** Something that is wrong in the file. */
export interface Fault {
  readonly line: number;
  readonly column: number;
  readonly text: string;
}

/** What the parser's own words do not tell. */
const plainer: Partial<Record<YAMLError["code"], string>> = {
  BAD_ALIAS: 'a text that begins with * needs quotes: "*_TMP"',
  BLOCK_AS_IMPLICIT_KEY: "a second key in this line, or a line that is indented too far",
  DUPLICATE_KEY: "this key stands here twice",
  MISSING_CHAR: "something is missing here: a colon with a blank after it, or a closing quote or bracket",
};

/** The text of a configuration, with the faults that were found in it so far. */
export class ConfigurationText {
  readonly path: string;
  readonly #lines = new LineCounter();
  readonly #document: Document.Parsed;
  readonly #faults: Fault[] = [];

  constructor(text: string, path: string) {
    this.path = path;
    this.#document = parseDocument(text, { lineCounter: this.#lines, prettyErrors: false });
    for (const { code, message, pos } of this.#document.errors) {
      // After a colon the parser quotes the file, which may be a password.
      this.#add(pos[0], plainer[code] ?? message.replace(/: .*$/s, ""));
    }
    visit(this.#document, {
      Alias: (_key, alias) => {
        if (!alias.resolve(this.#document)) this.wrong(alias, plainer.BAD_ALIAS ?? "");
      },
    });
  }

  get root(): unknown {
    return this.#document.contents;
  }

  /** What an alias stands for; other nodes as they are. */
  follow(node: unknown): unknown {
    return isAlias(node) ? node.resolve(this.#document) : node;
  }

  /** Paths are relative to the file. Those of other kinds, such as "~/x" and "s3://x", stay as they are. */
  resolvePath(path: string): string {
    return /^(?:~|[a-z][a-z0-9+.-]+:)/i.test(path) ? path : resolve(dirname(this.path), path);
  }

  /** Notes a fault at a node, or at the value of these keys. */
  wrong(at: unknown, text: string): undefined {
    const node = Array.isArray(at) ? this.#document.getIn(at, true) : at;
    this.#add((isNode(node) ? (node as Node).range?.[0] : undefined) ?? 0, text);
  }

  /** Throws CONFIGURATION_INVALID with all faults, one a line. */
  throwFaults(): void {
    if (this.#faults.length === 0) return;
    const faults = this.#faults.sort((a, b) => a.line - b.line || a.column - b.column);
    const lines = faults.map(({ line, column, text }) => `${this.path}:${line}:${column}: ${text}`);
    throw new RelightError("CONFIGURATION_INVALID", lines.join("\n"), { context: { path: this.path, faults } });
  }

  #add(offset: number, text: string): void {
    const { line, col } = this.#lines.linePos(offset);
    this.#faults.push({ line: Math.max(1, line), column: Math.max(1, col), text });
  }
}
