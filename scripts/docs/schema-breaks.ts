import type { Schema } from "./render-schemas.ts";

/** Schemas by the names of their files. */
export type SchemaFiles = Readonly<Record<string, Schema>>;

/** A schema that is no union and no reference, with the file that its references start from. */
interface Case {
  readonly schema: Schema;
  readonly file: string;
}

/**
 * What a program that was written for the schemas `before` would miss in `after`: files, `$defs`, keys, types and
 * values. What was added is no break.
 */
export function schemaBreaks(before: SchemaFiles, after: SchemaFiles): readonly string[] {
  const compare = (was: readonly Case[], is: readonly Case[], path: string): string[] =>
    was.flatMap((old) => {
      // One object may have become a union of several, so all that could be meant are taken together.
      const meant = is.filter((now) => fits(old.schema, now.schema) && tags.every((tag) => sharesTag(old, now, tag)));
      if (meant.length === 0) return [`${path} is no longer ${nameOf(old.schema)}`];
      const inside = (at: string, partOf: (schema: Schema) => Schema | boolean | undefined): string[] => {
        const wasPart = casesOf(before, partOf(old.schema), old.file);
        const isPart = meant.flatMap((now) => casesOf(after, partOf(now.schema), now.file));
        return wasPart.length > 0 && isPart.length === 0 ? [`${at} is gone`] : compare(wasPart, isPart, at);
      };
      const { properties = {}, required = [] } = old.schema;
      const optional = required.filter((key) => !meant.some(({ schema }) => schema.required?.includes(key)));
      return [
        ...Object.keys(properties).flatMap((key) => inside(`${path}.${key}`, (schema) => propertyOf(schema, key))),
        ...optional.map((key) => `${path}.${key} may be missing`),
        ...inside(`${path}[]`, (schema) => schema.items),
        ...inside(`${path}.*`, (schema) => schema.additionalProperties),
      ];
    });

  const sharesTag = (old: Case, now: Case, tag: string): boolean => {
    const was = casesOf(before, old.schema.properties?.[tag], old.file);
    const is = casesOf(after, now.schema.properties?.[tag], now.file);
    return was.length === 0 || was.some((one) => is.some((other) => fits(one.schema, other.schema)));
  };

  const breaks = Object.entries(before).flatMap(([file, { $defs = {} }]) =>
    [file, ...Object.keys($defs).map((name) => `${file}#/$defs/${name}`)].flatMap(($ref) =>
      compare(casesOf(before, { $ref }, file), casesOf(after, { $ref }, file), $ref),
    ),
  );
  return [...new Set(breaks)];
}

/** A renamed configuration key is still accepted through `patternProperties`. */
const propertyOf = ({ properties, patternProperties = {} }: Schema, key: string): Schema | undefined =>
  properties?.[key] ?? Object.entries(patternProperties).find(([pattern]) => new RegExp(pattern).test(key))?.[1];

/** The keys that tell the objects of a union apart. */
const tags = ["type", "command", "status"];

const nameOf = (schema: Schema): string =>
  JSON.stringify(schema.const ?? schema.properties?.command ?? schema.properties?.type) ?? String(schema.type);

/** A value has to stay possible. A type has to stay that type, but a string may now list its values. */
function fits(was: Schema, is: Schema): boolean {
  if (was.const === undefined) return was.type === is.type;
  return is.const === undefined ? is.type === typeof was.const : was.const === is.const;
}

function casesOf(files: SchemaFiles, schema: Schema | boolean | undefined, file: string): readonly Case[] {
  if (typeof schema !== "object") return [];
  if (schema.$ref !== undefined) {
    const [name, pointer = ""] = schema.$ref.split("#");
    const steps = [name || file, ...pointer.split("/").slice(1)];
    const target = steps.reduce<unknown>((at, step) => (at as Record<string, unknown> | undefined)?.[step], files);
    return target ? casesOf(files, target, name || file) : [];
  }
  const { enum: values, type, ...rest } = schema;
  const cases =
    schema.oneOf ??
    schema.anyOf ??
    values?.map((value): Schema => (value === null ? { type: "null" } : { const: value })) ??
    (Array.isArray(type)
      ? type.map((one): Schema => (one === "null" ? { type: one } : { ...rest, type: one }))
      : undefined);
  if (cases) return cases.flatMap((one) => casesOf(files, one, file));
  const { const: value } = schema;
  const implied = Number.isInteger(value) ? "integer" : typeof value;
  return [{ schema: value === undefined ? schema : { const: value, type: implied }, file }];
}
