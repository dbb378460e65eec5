import { isMap, isScalar, isSeq, Scalar } from "yaml";
import { type ConfigurationText, nameOf, plainly } from "./configuration-text.ts";
import { unknownKey } from "./unknown-key.ts";
import { expandVariables, showBraces, type Variables } from "./variables.ts";

/** A kind of value in the configuration. */
export interface Kind<Value> {
  /** As JSON Schema. */
  readonly schema: Readonly<Record<string, unknown>>;
  /** Of a section. */
  readonly keys?: Keys;
  /** The value is a secret, or can hold one. `setup` keeps it out of a ConfigMap. */
  readonly isSecret?: boolean | undefined;
  /** Undefined where the value is wrong, which the text then knows. */
  read(node: unknown, text: ConfigurationText): Value | undefined;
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
    read(node, text) {
      const one = text.follow(node);
      const written = writtenIn(one);
      if (written === undefined) return text.wrong(one, `this has to be ${wanted}`);
      if (written.length > longestValue) return text.wrong(one, `this value has more than ${longestValue} characters`);
      const shown = isUnquoted ? (/^\$\{?[A-Z_\d]+\}?$/.exec(written)?.[0] ?? "this") : `"${written}"`;
      let [typed, fault] = [written, `${shown} is not ${wanted}`];
      try {
        typed = expandVariables(written, variables);
        const value = typed === "" ? undefined : parse(typed, text, one);
        if (value !== undefined) return value;
      } catch (error) {
        // A variable may hold a secret, so a fault names the variable and not its value.
        fault = (error as Error).message.replaceAll(`"${typed}"`, () => shown);
      }
      return text.wrong(one, fault);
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
    read(node, text) {
      const one = text.follow(node);
      const items: readonly unknown[] = isSeq(one) ? one.items : [one];
      const values = items.map((item) => kind.read(item, text));
      return values.every((value) => value !== undefined) ? (values as readonly Value[]) : undefined;
    },
  };
}

/** The names of the keys whose values are secret, at any depth. */
export const secretNames = (keys: Keys): readonly string[] =>
  Object.entries(keys).flatMap(([name, { kind }]) => (kind.isSecret ? [name] : secretNames(kind.keys ?? {})));

const twice = "this key stands here twice";

/** What names may consist of. */
interface NameRule {
  readonly pattern: string;
  /** The same in words. */
  readonly wanted: string;
}

/** Values under names that the user chooses. */
export function named<Value>(example: string, kind: Kind<Value>, rule?: NameRule): Kind<ReadonlyMap<string, Value>> {
  return {
    keys: { [example]: optional(kind, "", "") },
    isSecret: kind.isSecret,
    schema: {
      type: "object",
      ...(rule && { propertyNames: { pattern: rule.pattern } }),
      additionalProperties: kind.schema,
    },
    read(node, text) {
      const one = text.follow(node);
      if (!isMap(one)) return text.wrong(one, "this has to be names with their settings below");
      const names = new Set<string>();
      for (const { key } of one.items) {
        if (names.has(nameOf(key))) text.wrong(key, twice);
        names.add(nameOf(key));
        if (rule && !new RegExp(rule.pattern).test(nameOf(key))) text.wrong(key, `this name needs ${rule.wanted} only`);
      }
      const entries = one.items.map(({ key, value }) => [nameOf(key), kind.read(value, text)] as const);
      return new Map(entries.filter((entry): entry is [string, Value & {}] => entry[1] !== undefined));
    },
  };
}

/**
 * Known keys with their values, in any spelling. A section without any is the same as none. `amongOthers`: it passes
 * over unknown keys.
 */
export function section<Known extends Keys>(keys: Known, { amongOthers = false } = {}): Kind<Values<Known>> {
  const all = Object.entries(keys);
  const bySpelling = new Map(all.map((entry) => [plainly(entry[0]), entry]));
  const respelled = all.filter(([name]) => name.includes(" "));
  const needed = all.filter(([, { presence }]) => presence === "required").map(([name]) => name);
  return {
    keys,
    schema: {
      type: ["object", "null"],
      properties: Object.fromEntries(
        all.map(([name, { kind, about }]) => [name, { description: about, ...kind.schema }]),
      ),
      patternProperties: Object.fromEntries(
        respelled.map(([name, { kind }]) => [`^${name.replaceAll(" ", "[-_]")}$`, kind.schema]),
      ),
      ...(needed.length > 0 ? { required: needed } : {}),
      additionalProperties: false,
    },
    read(node, text) {
      const one = text.follow(node);
      const isEmpty = one === null || one === undefined || (isScalar(one) && (one.value === null || one.value === ""));
      if (!isMap(one) && !isEmpty) return text.wrong(one, `this has to be keys with their values: ${all[0]?.[0]}: ...`);
      const values: Record<string, unknown> = {};
      for (const { key, value } of isMap(one) ? one.items : []) {
        const [name, known] = bySpelling.get(plainly(nameOf(key))) ?? [];
        if (name !== undefined && name in values) text.wrong(key, twice);
        else if (name !== undefined) values[name] = known?.kind.read(value, text);
        else if (!amongOthers) text.wrong(key, unknownKey(nameOf(key), keys));
      }
      for (const [name, { kind, presence, example }] of all) {
        if (name in values) continue;
        if (presence === "required") text.wrong(one, `"${name}" is missing`);
        values[name] = presence === "usual" ? kind.read(new Scalar(example), text) : undefined;
      }
      return values as Values<Known>;
    },
  };
}

/** A section with an `every`, or in its place `false` for `every: never`, or `true` for the defaults. */
export function switchable<Value extends { readonly every: number | undefined }>(kind: Kind<Value>): Kind<Value> {
  const isOn = scalar("false, or keys with their values such as `every: 24h`", { type: "boolean" }, switchOf);
  return {
    ...kind,
    schema: { anyOf: [kind.schema, isOn.schema] },
    read(node, text) {
      if (writtenIn(text.follow(node)) === undefined) return kind.read(node, text);
      const defaults = kind.read(undefined, text) as Value;
      return isOn.read(node, text) === false ? { ...defaults, every: Number.POSITIVE_INFINITY } : defaults;
    },
  };
}
