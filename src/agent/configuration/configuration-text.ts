import { dirname, resolve } from "node:path";
import {
  type Alias,
  isAlias,
  isMap,
  isNode,
  isScalar,
  Lexer,
  LineCounter,
  type Node,
  Parser,
  parseDocument,
  visit,
  type YAMLError,
} from "yaml";
import { RelightError } from "../../errors.ts";
import { deepestNesting } from "../../formats/json/parse-json.ts";
import { savedText } from "../../formats/json/read-edited-json.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { fileSystemError } from "../../system/files/file-system-error.ts";
import { readLimited } from "../../system/files/read-limited.ts";
import { editorMarks } from "./editor-marks.ts";
import { hideBraces, showBraces } from "./variables.ts";

/** Something that is wrong in the file. */
export interface Fault {
  readonly line: number;
  readonly column: number;
  readonly text: string;
}

const needsQuotes = 'values that start with * must be quoted, for example "*_TMP"';

/** What the parser's own words do not tell. */
const plainer: Partial<Record<YAMLError["code"], string>> = {
  BAD_ALIAS: needsQuotes,
  BAD_DQ_ESCAPE: "invalid escape sequence; put values with backslashes in single quotes",
  BLOCK_AS_IMPLICIT_KEY: "unexpected nested key; check the indentation, and use one key per line",
  MISSING_CHAR: "syntax error: missing colon and space after a key, or unclosed quote or bracket",
  MULTIPLE_DOCS: "multiple YAML documents are not supported; remove the --- line",
  TAB_AS_INDENT: "tabs are not allowed for indentation; use spaces",
};

/** A file with more faults is no configuration at all. */
const maxFaults = 50;

/** "keepDaily", "keep_daily" and "keep-daily" are the same. */
export const plainly = (name: string): string => name.toLowerCase().replace(/[-_]/g, "");

export const nameOf = (key: unknown): string =>
  showBraces(isScalar(key) ? (key.source ?? String(key.value)) : String(key));

/** The text of a configuration, with the faults that were found in it so far. */
export class ConfigurationText {
  readonly path: string;
  readonly root: unknown;
  /** Whether a value may come from the environment. */
  readonly hasVariables: boolean;
  /** The lists of valid keys that the faults already contain. */
  readonly listedKeys = new Set<string>();
  readonly #lines = new LineCounter();
  readonly #aliases = new Map<Alias, Node>();
  readonly #faults: Fault[] = [];
  readonly #doubts: Fault[] = [];

  /** Throws FILE_SYSTEM, and CONFIGURATION_INVALID for a file that is too large or no text. */
  static async load(path: string): Promise<ConfigurationText> {
    const code = "CONFIGURATION_INVALID";
    const onError = (error: NodeJS.ErrnoException): never => {
      if (error.code !== "ENOENT") throw fileSystemError(`cannot read ${path}`, error);
      const make = shellCommand`relight agent example > ${path}`;
      const hint = `Specify a configuration file with ${Flag.agentConfig} or RELIGHT_CONFIG, or create one: ${make}`;
      throw new RelightError("FILE_SYSTEM", `configuration file not found: ${path}`, { hint });
    };
    const bytes = await readLimited(path, { kind: "a configuration", code, onError });
    return new ConfigurationText(savedText(bytes, { name: path, code }), path);
  }

  /** Throws CONFIGURATION_INVALID if the text is not YAML. */
  constructor(saved: string, path: string) {
    this.path = path;
    this.hasVariables = /^[^#\n]*\$[{A-Za-z_]/m.test(saved);
    const text = hideBraces(saved.replace(/^\ufeff/, "").replace(/\r{1,2}\n|\r/g, "\n"));
    this.#lines.addNewLine(0);
    for (const { index } of text.matchAll(/\n/g)) this.#lines.addNewLine(index + 1);
    if (saved.includes("\r") && !saved.includes("\n")) {
      this.doubt(undefined, "the file has CR line endings, which other tools may misread; convert them to LF");
    }
    for (const mark of editorMarks(text)) this.#add(mark.offset, mark.text);
    this.#checkStructure(text);
    this.throwFaults();

    // The parser's search for equal keys, and for the anchor of each alias, would take minutes in a large file.
    const document = parseDocument(text, { prettyErrors: false, uniqueKeys: false });
    this.root = document.contents;
    // After a colon the parser quotes the file, which may be a password.
    for (const { code, message, pos } of document.errors)
      this.#add(pos[0], plainer[code] ?? message.replace(/: .*$/s, ""));
    const anchors = new Map<string, Node>();
    visit(document, {
      Node: (_key, node) => {
        const anchored = isAlias(node) ? anchors.get(node.source) : undefined;
        if (isAlias(node) && anchored) this.#aliases.set(node, anchored);
        else if (isAlias(node)) this.wrong(node, needsQuotes);
        else if (node.anchor) anchors.set(node.anchor, node);
      },
    });
    this.throwFaults();
  }

  /** Forgets the faults so far, to read another part. */
  withoutFaults(): this {
    this.#faults.length = 0;
    this.listedKeys.clear();
    return this;
  }

  /** What is allowed, but probably not meant; each with its place. */
  get warnings(): readonly string[] {
    return this.#placed(this.#doubts);
  }

  /** What an alias stands for; other nodes as they are. */
  follow(node: unknown): unknown {
    return isAlias(node) ? this.#aliases.get(node) : node;
  }

  /** The value of these keys, however they are spelled. */
  nodeAt(keys: readonly string[]): unknown {
    return keys.reduce((node, name) => {
      const found = isMap(node) ? node.items.find(({ key }) => plainly(nameOf(key)) === plainly(name)) : undefined;
      return this.follow(found?.value);
    }, this.root);
  }

  /** Paths are relative to the file. Those of other kinds, such as "~/x" and "s3://x", stay as they are. */
  resolvePath(path: string): string {
    return /^(?:~|[a-z][a-z0-9+.-]+:)/i.test(path) ? path : resolve(dirname(this.path), path);
  }

  /** Notes a fault at a node, or at the value of these keys. Throws CONFIGURATION_INVALID if there are too many. */
  wrong(at: unknown, text: string): undefined {
    this.#add(this.#offsetOf(at), text);
  }

  /** The same for a warning. */
  doubt(at: unknown, text: string): void {
    if (this.#doubts.length < maxFaults) this.#doubts.push(this.#faultAt(this.#offsetOf(at), text));
  }

  /** Throws CONFIGURATION_INVALID with all faults, one a line. */
  throwFaults(): void {
    if (this.#faults.length === 0) return;
    const context = { path: this.path, faults: this.#faults };
    throw new RelightError("CONFIGURATION_INVALID", this.#placed(this.#faults).join("\n"), { context });
  }

  /** The parser's first stage uses no call stack, so it can measure the depth, and give up on what is not YAML. */
  #checkStructure(text: string): undefined {
    const parser = new Parser();
    let errors = 0;
    for (const lexeme of new Lexer().lex(text)) {
      for (const { type } of parser.next(lexeme)) if (type === "error") errors++;
      if (errors > 10_000) return this.#add(0, "the file is not valid YAML");
      // The document and the innermost value are on the stack too.
      if (parser.stack.length > deepestNesting + 2)
        return this.#add(parser.offset, `the YAML is nested more than ${deepestNesting} levels deep`);
    }
  }

  #placed(faults: Fault[]): readonly string[] {
    faults.sort((a, b) => a.line - b.line || a.column - b.column);
    return faults.map(({ line, column, text }) => `${this.path}:${line}:${column}: ${text}`);
  }

  #offsetOf(at: unknown): number {
    const node = Array.isArray(at) ? this.nodeAt(at) : at;
    return (isNode(node) ? node.range?.[0] : undefined) ?? 0;
  }

  #faultAt(offset: number, text: string): Fault {
    const { line, col } = this.#lines.linePos(offset);
    return { line, column: col, text: text.length > 1_000 ? `${text.slice(0, 200)} ... ${text.slice(-200)}` : text };
  }

  #add(offset: number, text: string): undefined {
    if (this.#faults.push(this.#faultAt(offset, text)) >= maxFaults) this.throwFaults();
  }
}
