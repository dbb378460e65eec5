import { isMap, isScalar, isSeq, Scalar } from "yaml";
import { parseWrittenDuration } from "../../time/duration.ts";
import { type ConfigurationText, nameOf, plainly } from "./configuration-text.ts";
import { unknownKey } from "./unknown-key.ts";
import { expandVariables, showBraces, type Variables } from "./variables.ts";

/** A kind of value in the configuration. */
export interface Kind<Value> {
  /** As JSON Schema. */
  readonly schema: Readonly<Record<string, unknown>>;
  /** Of a section. */
  readonly keys?: Keys;
  /** The user chooses the names, and `keys` has one example. */
  readonly hasFreeNames?: true;
  /** The value is a secret, or can hold one. `setup` keeps it out of a ConfigMap. */
  readonly isSecret?: boolean | undefined;
  /** Of a section: describes its map for an error, with an example that preserves the meaning of `written`. */
  readonly describeMap?: (written: string) => string;
  /** Returns undefined for an invalid value, and records the error in `text`. Errors start with `keyName`. */
  read(node: unknown, text: ConfigurationText, keyName?: string): Value | undefined;
}

/** A key with the kind of its value. */
export interface Key<Value> {
  readonly kind: Kind<NonNullable<Value>>;
  /** For a person, in a sentence or two. */
  readonly about: string;
  /** A value for the example file: the default where there is one. */
  readonly example: string;
  readonly presence: "required" | "optional" | "usual";
}

export type Keys = Readonly<Record<string, Key<unknown>>>;

/** The values of a list of keys. */
export type Values<Known extends Keys> = {
  readonly [Name in keyof Known]: Known[Name] extends Key<infer Value> ? Value : never;
};

export const required = <Value>(kind: Kind<Value>, example: string, about: string): Key<Value> =>
  ({ kind, about, example, presence: "required" }) as Key<Value>;

export const optional = <Value>(kind: Kind<Value>, example: string, about: string): Key<Value | undefined> =>
  ({ kind, about, example, presence: "optional" }) as Key<Value | undefined>;

/** Has a default, which is the example. */
export const usual = <Value>(kind: Kind<Value>, example: string, about: string): Key<Value> =>
  ({ kind, about, example, presence: "usual" }) as Key<Value>;

const labelled = (keyName: string | undefined, message: string): string =>
  keyName ? `${keyName}: ${message}` : message;

interface ScalarOptions {
  readonly variables?: Variables;
  readonly isSecret?: boolean;
  /** No fault quotes the value, because a wrong one may hold a secret. Default: `isSecret`. */
  readonly isUnquoted?: boolean;
}

const longestValue = 16_384;

const withVariable = { type: "string", pattern: "\\$" };

/** One value. `parse` returns undefined for what it is not, or throws an error that says more. */
export function scalar<Value>(
  wanted: string,
  schema: Kind<Value>["schema"],
  parse: (typed: string, text: ConfigurationText, node: unknown) => Value | undefined,
  { variables = "all", isSecret = false, isUnquoted = isSecret }: ScalarOptions = {},
): Kind<Value> {
  return {
    schema: schema.type === "string" && !schema.pattern ? schema : { anyOf: [schema, withVariable] },
    isSecret,
    read(node, text, keyName) {
      const valueNode = text.follow(node);
      const reject = (message: string): undefined => text.wrong(valueNode, labelled(keyName, message));
      const written = writtenIn(valueNode);
      if (written === undefined) return reject(`expected ${wanted}`);
      if (written.length > longestValue) return reject(`the value is longer than ${longestValue} characters`);
      const shown = isUnquoted ? /^\$\{?[A-Z_\d]+\}?$/.exec(written)?.[0] : `"${written}"`;
      let typed = written;
      try {
        typed = expandVariables(written, variables);
        const value = typed === "" ? undefined : parse(typed, text, valueNode);
        if (value !== undefined) return value;
      } catch (error) {
        // A variable may hold a secret, so a fault names the variable and not its value.
        return reject((error as Error).message.replaceAll(`"${typed}"`, () => shown ?? "the value"));
      }
      return reject(shown ? `expected ${wanted}, got ${shown}` : `expected ${wanted}`);
    },
  };
}

/** Numbers and dates as they are written. Undefined for an empty value, a list or a section. */
function writtenIn(node: unknown): string | undefined {
  if (!isScalar(node) || node.value === null || node.value === "") return undefined;
  return showBraces(typeof node.value === "string" ? node.value : (node.source ?? String(node.value)));
}

/** The meaning of "true", "no", "off" and the like. Undefined for other words. */
export function switchOf(typed: string): boolean | undefined {
  if (/^(?:true|yes|on)$/i.test(typed)) return true;
  return /^(?:false|no|off|never)$/i.test(typed) ? false : undefined;
}

export function list<Value>(kind: Kind<Value>): Kind<readonly Value[]> {
  return {
    schema: { anyOf: [kind.schema, { type: "array", items: kind.schema }] },
    isSecret: kind.isSecret,
    read(node, text, keyName) {
      const one = text.follow(node);
      const items: readonly unknown[] = isSeq(one) ? one.items : [one];
      const values = items.map((item) => kind.read(item, text, keyName));
      return values.every((value) => value !== undefined) ? (values as readonly Value[]) : undefined;
    },
  };
}

/** The names of the keys whose values are secret, at any depth. */
export const secretNames = (keys: Keys): readonly string[] =>
  Object.entries(keys).flatMap(([name, { kind }]) => (kind.isSecret ? [name] : secretNames(kind.keys ?? {})));

/** Records an error for each unknown key at any depth. It reads no value, so it needs no variable. */
export function findUnknownKeys({ keys, hasFreeNames }: Kind<unknown>, node: unknown, text: ConfigurationText): void {
  const map = text.follow(node);
  if (!keys || !isMap(map)) return;
  for (const { key, value } of map.items) {
    const spelling = nameOf(key);
    const known = Object.entries(keys).find(([name]) => hasFreeNames || plainly(name) === plainly(spelling));
    if (known) findUnknownKeys(known[1].kind, value, text);
    else text.wrong(key, unknownKey(spelling, keys, text.listedKeys));
  }
}

const duplicateKey = (first: string, second: string): string =>
  first === second ? `duplicate key "${first}"` : `"${first}" and "${second}" are the same setting; remove one of them`;

/** What names may consist of. */
interface NameRule {
  readonly pattern: string;
  /** The same in words. */
  readonly wanted: string;
}

interface NamedOptions {
  readonly rule?: NameRule;
  /** May record a warning for a name. */
  readonly checkName?: (node: unknown, text: ConfigurationText) => void;
}

/** Values under names that the user chooses. */
export function named<Value>(
  example: string,
  kind: Kind<Value>,
  { rule, checkName }: NamedOptions = {},
): Kind<ReadonlyMap<string, Value>> {
  return {
    keys: { [example]: optional(kind, "", "") },
    hasFreeNames: true,
    isSecret: kind.isSecret,
    schema: {
      type: "object",
      ...(rule && { propertyNames: { pattern: rule.pattern } }),
      additionalProperties: kind.schema,
    },
    read(node, text, keyName) {
      const map = text.follow(node);
      if (!isMap(map)) {
        const expected = `expected a map of names to settings, for example \`${example || "name"}: ...\``;
        return text.wrong(map, labelled(keyName, expected));
      }
      const names = new Set<string>();
      for (const { key } of map.items) {
        const name = nameOf(key);
        if (names.has(name)) text.wrong(key, duplicateKey(name, name));
        names.add(name);
        if (rule && !new RegExp(rule.pattern).test(name))
          text.wrong(key, labelled(keyName, `names can only contain ${rule.wanted}`));
        checkName?.(key, text);
      }
      // A mistyped header line, such as "Authorization:secret", becomes a name.
      const labelOf = (key: unknown): string | undefined => (kind.isSecret ? keyName : nameOf(key));
      const entries = map.items.map(({ key, value }) => [nameOf(key), kind.read(value, text, labelOf(key))] as const);
      return new Map(entries.filter((entry): entry is [string, Value & {}] => entry[1] !== undefined));
    },
  };
}

interface SectionOptions<Name> {
  /** Unknown keys are ignored. */
  readonly amongOthers?: boolean;
  /** Only these keys are read. The other known keys count as absent, whatever their values. */
  readonly only?: readonly Name[];
  /** The key that a bare value is meant for: `keep_within` for `retention: 30d`. Default: the first key. */
  readonly mainKey?: Name;
  /** Added to the error for a value that is not a map. */
  readonly note?: string;
}

/** Does not match the name itself, because strict validators reject a pattern that overlaps with `properties`. */
const hyphenatedPattern = (name: string): string => `^(?!${name}$)${name.replaceAll("_", "[_-]")}$`;

/** Known keys with their values, in any case and with any separator. A section without any is the same as none. */
export function section<Known extends Keys>(
  keys: Known,
  { amongOthers = false, only, mainKey, note }: SectionOptions<keyof Known & string> = {},
): Kind<Values<Known>> {
  const all = Object.entries(keys);
  const bySpelling = new Map(all.map((entry) => [plainly(entry[0]), entry]));
  const needed = all.filter(([, { presence }]) => presence === "required").map(([name]) => name);
  const isRead = (name: string): boolean => only?.includes(name) ?? true;
  const describeMap = (written: string): string =>
    `a map, for example \`${exampleEntry(keys, mainKey ?? all[0]?.[0] ?? "", written)}\`${note ? ` (${note})` : ""}`;
  return {
    keys,
    describeMap,
    schema: {
      type: ["object", "null"],
      properties: Object.fromEntries(
        all.map(([name, { kind, about }]) => [name, { description: about, ...kind.schema }]),
      ),
      // Editors accept these names, but do not offer them.
      patternProperties: Object.fromEntries(
        all.flatMap(([name, { kind }]) => (name.includes("_") ? [[hyphenatedPattern(name), kind.schema]] : [])),
      ),
      ...(needed.length > 0 ? { required: needed } : {}),
      additionalProperties: false,
    },
    read(node, text, keyName) {
      const map = text.follow(node);
      const isEmpty = map === null || map === undefined || (isScalar(map) && (map.value === null || map.value === ""));
      if (!isMap(map) && !isEmpty)
        return text.wrong(map, labelled(keyName, `expected ${describeMap(writtenIn(map) ?? "")}`));
      const values: Record<string, unknown> = {};
      const spellings = new Map<string, string>();
      for (const { key, value } of isMap(map) ? map.items : []) {
        const spelling = nameOf(key);
        const [name, known] = bySpelling.get(plainly(spelling)) ?? [];
        if (name === undefined) {
          if (!amongOthers) text.wrong(key, unknownKey(spelling, keys, text.listedKeys));
          continue;
        }
        const earlierSpelling = spellings.get(name);
        if (earlierSpelling !== undefined) {
          text.wrong(key, duplicateKey(earlierSpelling, spelling));
          continue;
        }
        spellings.set(name, spelling);
        if (isRead(name)) values[name] = known?.kind.read(value, text, spelling);
      }
      for (const [name, { kind, presence, example }] of all) {
        if (name in values) continue;
        if (presence === "required" && isRead(name))
          text.wrong(map, labelled(keyName, `missing required key "${name}"`));
        values[name] = presence === "usual" ? kind.read(new Scalar(example), text) : undefined;
      }
      return values as Values<Known>;
    },
  };
}

/** Repeats `written` only if it is a duration or a cron schedule, because anything else may be a secret. */
function exampleEntry(keys: Keys, mainKey: string, written: string): string {
  const isCron = /^[\d*][\d*/,-]*(?: [\w*/,-]+){4}$/.test(written);
  if (isCron && "cron" in keys) return `cron: "${written}"`;
  const example = keys[mainKey]?.example || "...";
  const areDurations = [example, written].every((value) => parseWrittenDuration(value) !== undefined);
  return `${mainKey}: ${areDurations ? written : example}`;
}

/** A section with an `every`, or in its place `false` for `every: never`, or `true` for the defaults. */
export function switchable<Value extends { readonly every: number | undefined }>(kind: Kind<Value>): Kind<Value> {
  const switchKind = scalar("true or false", { type: "boolean" }, (typed, _text, node) => {
    const isOn = switchOf(typed);
    if (isOn === undefined) throw new TypeError(`expected true, false or ${kind.describeMap?.(nameOf(node))}`);
    return isOn;
  });
  return {
    ...kind,
    schema: { anyOf: [kind.schema, switchKind.schema] },
    read(node, text, keyName) {
      if (writtenIn(text.follow(node)) === undefined) return kind.read(node, text, keyName);
      const defaults = kind.read(undefined, text) as Value;
      return switchKind.read(node, text, keyName) === false
        ? { ...defaults, every: Number.POSITIVE_INFINITY }
        : defaults;
    },
  };
}
