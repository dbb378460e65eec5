/** How a flag's value is read. `src/cli/options/value-types.ts` has the parsers. Those in the plural may be repeated. */
export type ValueType =
  | "accountPairs"
  | "count"
  | "days"
  | "duration"
  | "headers"
  | "incident"
  | "keyName"
  | "list"
  | "messageTime"
  | "nodes"
  | "subset"
  | "rate"
  | "regexes"
  | "revision"
  | "shard"
  | "site"
  | "size"
  | "snapshot"
  | "stream"
  | "streams"
  | "subjectRules"
  | "subjects"
  | "texts"
  | "time"
  | "version";

export interface FlagDeclaration {
  readonly name: `--${string}`;
  readonly short?: `-${string}`;
  /** The placeholder in the help, such as "<file>". A switch has none. */
  readonly value?: string;
  /** Default: the value is a text. */
  readonly type?: ValueType;
  readonly choices?: readonly string[];
  /** As a person would type it. */
  readonly default?: string;
  /** The environment variable that stands in for the flag. */
  readonly variable?: string;
  /** Spellings that the `nats` CLI or restic accept. No help shows them. */
  readonly otherNames?: readonly `--${string}`[];
  /** A command may word it more exactly. */
  readonly help: string;
}

export type FlagDeclarations = Readonly<Record<string, FlagDeclaration>>;
