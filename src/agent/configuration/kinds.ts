import { isMap, isScalar, isSeq, Scalar } from "yaml";
import type { ConfigurationText } from "./configuration-text.ts";

/** A kind of value in the configuration. */
export interface Kind<Value> {
  /** As JSON Schema. */
  readonly schema: Readonly<Record<string, unknown>>;
  /** Of a section. */
  readonly keys?: Keys;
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

/** One value. `parse` returns undefined for what it is not, or throws an error that says more. */
export function scalar<Value>(
  wanted: string,
  schema: Kind<Value>["schema"],
  parse: (typed: string, text: ConfigurationText) => Value | undefined,
): Kind<Value> {
  return {
    schema,
    read(node, text) {
      const one = text.follow(node);
      if (!isScalar(one) || one.value === null || one.value === "") return text.wrong(one, `this has to be ${wanted}`);
      // Numbers and dates as they are written.
      const typed = typeof one.value === "string" ? one.value : (one.source ?? String(one.value));
      try {
        return parse(typed, text) ?? text.wrong(one, `"${typed}" is not ${wanted}`);
      } catch (error) {
        return text.wrong(one, (error as Error).message);
      }
    },
  };
}

export function list<Value>(kind: Kind<Value>): Kind<readonly Value[]> {
  return {
    schema: { anyOf: [kind.schema, { type: "array", items: kind.schema }] },
    read(node, text) {
      const one = text.follow(node);
      const items: readonly unknown[] = isSeq(one) ? one.items : [one];
      const values = items.map((item) => kind.read(item, text));
      return values.every((value) => value !== undefined) ? (values as readonly Value[]) : undefined;
    },
  };
}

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
    schema: {
      type: "object",
      ...(rule && { propertyNames: { pattern: rule.pattern } }),
      additionalProperties: kind.schema,
    },
    read(node, text) {
      const one = text.follow(node);
      if (!isMap(one)) return text.wrong(one, "this has to be names with their settings below");
      for (const { key } of one.items) {
        if (rule && !new RegExp(rule.pattern).test(nameOf(key))) text.wrong(key, `this name needs ${rule.wanted} only`);
      }
      const entries = one.items.map(({ key, value }) => [nameOf(key), kind.read(value, text)] as const);
      return new Map(entries.filter((entry): entry is [string, Value & {}] => entry[1] !== undefined));
    },
  };
}

/** Known keys with their values. A section without any is the same as none. */
export function section<Known extends Keys>(keys: Known): Kind<Values<Known>> {
  const all = Object.entries(keys);
  const needed = all.filter(([, { presence }]) => presence === "required").map(([name]) => name);
  return {
    keys,
    schema: {
      type: ["object", "null"],
      properties: Object.fromEntries(
        all.map(([name, { kind, about }]) => [name, { description: about, ...kind.schema }]),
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
        const name = nameOf(key);
        const known = Object.hasOwn(keys, name) ? keys[name] : undefined;
        if (known === undefined) text.wrong(key, unknownKey(name, keys));
        else values[name] = known.kind.read(value, text);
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

const nameOf = (key: unknown): string => (isScalar(key) ? (key.source ?? String(key.value)) : String(key));

function unknownKey(name: string, keys: Keys): string {
  const nearest = nearestName(name, Object.keys(keys));
  if (nearest !== undefined) return `there is no key "${name}"; did you mean "${nearest}"?`;
  const below = Object.keys(keys).filter((one) => keys[one]?.kind.keys?.[name] !== undefined);
  if (below.length > 0)
    return `"${name}" belongs below ${below
      .map((one) => `"${one}"`)
      .join(", ")
      .replace(/, (?="[^"]*"$)/, " or ")}`;
  return `there is no key "${name}"; these are possible here: ${Object.keys(keys).join(", ")}`;
}

/** The known name that was probably meant; undefined where none is close. */
export function nearestName(typed: string, names: readonly string[]): string | undefined {
  const plain = plainly(typed);
  const ranked = names
    .map((name) => ({ name, distance: distanceOf(plain, plainly(name)) }))
    .sort((a, b) => a.distance - b.distance);
  const [best] = ranked;
  return best && best.distance <= Math.max(1, Math.floor(plain.length / 3)) ? best.name : undefined;
}

/** "loseAtMost", "lose_at_most" and "lose-at-most" are the same. */
const plainly = (name: string): string => name.toLowerCase().replace(/[-_ ]/g, "");

/** How many letters have to be inserted, left out or replaced. */
function distanceOf(one: string, other: string): number {
  let row = Array.from({ length: other.length + 1 }, (_, index) => index);
  for (const [at, letter] of [...one].entries()) {
    const next = [at + 1];
    for (let index = 0; index < other.length; index++) {
      const replaced = (row[index] as number) + (letter === other[index] ? 0 : 1);
      next.push(Math.min(replaced, (row[index + 1] as number) + 1, (next[index] as number) + 1));
    }
    row = next;
  }
  return row.at(-1) as number;
}
