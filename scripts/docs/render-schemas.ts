import { dirname, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import {
  AnnotatedType,
  AnyType,
  type BaseType,
  createFormatter,
  createParser,
  DEFAULT_CONFIG,
  type NodeParser,
  SchemaGenerator,
  StringType,
  ts,
} from "ts-json-schema-generator";
import { configurationKind } from "../../src/agent/configuration/keys.ts";

/** A JSON Schema, as far as the scripts look into it. */
export interface Schema {
  readonly $ref?: string;
  readonly $defs?: Readonly<Record<string, Schema>>;
  readonly title?: string;
  readonly description?: string;
  readonly type?: string | readonly string[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly minimum?: number;
  readonly isEvent?: true;
}

/** The text of each file in schemas/, by its name. */
export function renderSchemas(): ReadonlyMap<string, string> {
  const generator = createGenerator();
  const fieldsOf = (type: string) => (generator.createSchema(type) as Schema).properties ?? {};
  const documents = { common: { title: "Parts that the other schemas refer to" }, ...fieldsOf("SchemaDocuments") };
  const partsByFile = fieldsOf("SchemaParts");
  const parts = Object.entries(partsByFile).flatMap(([file, { properties = {} }]) =>
    Object.entries(properties).map(([name, schema]) => ({ file, name, shape: shapeOf(schema) })),
  );
  const wholes = new Map(
    Object.entries(documents).flatMap(([name, one]) => (embedded.has(name) ? [[shapeOf(one), name] as const] : [])),
  );

  const render = (file: string, document: Schema): Schema => {
    // What a file names `result` means nothing in another one.
    const known = parts.filter((part) => part.file === file || part.name !== "result");
    const convert = (schema: Schema, key: string, defined?: string): Schema => {
      const shape = shapeOf(schema);
      const part = known.find((one) => one.shape === shape && !(one.file === file && one.name === defined));
      const whole = wholes.get(shape);
      const { title, description, required } = schema;
      if (whole && whole !== file) return { $ref: `${whole}.json` };
      if (part) {
        const $ref = `${part.file === file ? "" : `${part.file}.json`}#/$defs/${part.name}`;
        const own = description !== partsByFile[part.file]?.properties?.[part.name]?.description && description;
        return { ...(title ? { title, required } : {}), ...(own ? { description } : {}), $ref } as Schema;
      }
      if (isAnything(schema) && !title)
        throw new Error(`the type of "${key}" in ${file}.json is no JSON, or too hard for the generator`);
      const plain = withTypeKey(withoutServerFields(schema));
      const { properties, items, anyOf, additionalProperties: others } = plain;
      return {
        ...withNumberRules(plain, key, file),
        // The fields of `seconds: { start, total }` are seconds too.
        ...(properties && {
          properties: mapValues(properties, (one, name) => convert(one, key === "seconds" ? key : name)),
        }),
        // The only tuples are pairs of one type.
        ...(items && { items: convert(Array.isArray(items) ? { type: items[0].type } : items, key) }),
        ...(anyOf && { anyOf: anyOf.map((one) => convert(one, key)) }),
        ...(typeof others === "object" && { additionalProperties: isAnything(others) || convert(others, key) }),
      };
    };
    const own = partsByFile[file]?.properties;
    return { ...convert(document, ""), ...(own && { $defs: mapValues(own, (one, name) => convert(one, "", name)) }) };
  };

  const schemas = {
    agent: { title: "Relight configuration file (relight.yaml)", ...configurationKind.schema },
    ...mapValues<Schema, Schema>(documents, (document, file) => render(file, document)),
  };
  return new Map(
    Object.entries(schemas).map(([file, { title, ...schema }]) => {
      const head = { $schema: "https://json-schema.org/draft/2020-12/schema", $id: `relight:/schemas/${file}.json` };
      return [`${file}.json`, `${JSON.stringify({ ...head, title, ...schema }, undefined, 2)}\n`];
    }),
  );
}

function createGenerator(): SchemaGenerator {
  const options = { strict: true, lib: ["lib.es2024.d.ts"], types: [], allowImportingTsExtensions: true };
  const host = ts.createCompilerHost(options);
  // No document has a type of a package, and reading theirs would take most of the time.
  host.resolveModuleNames = (names, from) =>
    names.map((name) => (name.startsWith(".") ? { resolvedFileName: resolve(dirname(from), name) } : undefined));
  const program = ts.createProgram([fileURLToPath(new URL("schema-parts.ts", import.meta.url))], options, host);
  const config = {
    ...DEFAULT_CONFIG,
    expose: "none",
    topRef: false,
    sortProps: false,
    additionalProperties: true,
  } as const;
  const checker = program.getTypeChecker();
  const parser: NodeParser = createParser(program, config, (parsers) => {
    const replace = (matches: (node: ts.TypeReferenceNode) => boolean, type: BaseType) =>
      parsers.addNodeParser({
        supportsNode: (node) => ts.isTypeReferenceNode(node) && node.pos >= 0 && matches(node),
        createType: () => type,
      });
    // Every release may add codes, so the schemas do not list them.
    replace((node) => /^(?:Error|Problem)Code$/.test(node.getText()), new StringType());
    // `Pick` and `Omit` read the whole type first, also fields that are no JSON.
    replace((node) => checker.getTypeAtLocation(node).isClass(), new AnyType());
    // The generator does not distribute `Omit` over a union, so `withTypeKey` does what EventJson says.
    parsers.addNodeParser({
      supportsNode: (node) => ts.isTypeReferenceNode(node) && node.pos >= 0 && node.typeName.getText() === "EventJson",
      createType: (node: ts.TypeReferenceNode, context): BaseType =>
        new AnnotatedType(parser.createType(node.typeArguments![0]!, context), { isEvent: true }, false),
    });
  });
  return new SchemaGenerator(program, parser, createFormatter(config), config);
}

/** Documents that are also a part of others. */
const embedded = new Set(["cluster-picture", "cluster-plan"]);

/** What is left of a schema without the words of the place where it is used. Equal shapes are the same part. */
function shapeOf({ title, description: _description, required, ...shape }: Schema): string {
  const isObject = shape.properties !== undefined;
  return JSON.stringify([isObject ? shape.properties : shape, title || isObject ? "" : required]);
}

function withTypeKey({ isEvent, ...schema }: Schema): Schema {
  const renamed = (event: Schema): Schema => {
    if (event.anyOf) return { ...event, anyOf: event.anyOf.map(renamed) };
    const { kind, ...properties } = event.properties ?? {};
    const required = (event.required ?? []).map((name) => (name === "kind" ? "type" : name));
    return { ...event, properties: { type: kind!, ...properties }, required };
  };
  return isEvent ? renamed(schema) : schema;
}

/** Of a server's open object, Relight promises only the fields that are always there. The rest is passed on. */
function withoutServerFields(schema: Schema): Schema {
  const { properties, required = [], additionalProperties: others } = schema;
  if (!properties || typeof others !== "object" || !isAnything(others)) return schema;
  const promised = Object.entries(properties).filter(([name]) => required.includes(name));
  return { ...schema, properties: Object.fromEntries(promised) };
}

/**
 * TypeScript has only `number`. A duration, which has its unit in its key, may have a fraction. Every other number is
 * whole, and not negative, except in a cluster's state, where servers say -1 for "no limit".
 */
function withNumberRules(schema: Schema, key: string, file: string): Schema {
  const types = [schema.type].flat();
  if (!types.includes("number")) return schema;
  const isDuration = /seconds$|Ms$|_ms$/.test(key) && schema.minimum === undefined;
  const whole = types.map((type) => (type === "number" && !isDuration ? "integer" : type)) as string[];
  const isOpen = schema.const === undefined && schema.enum === undefined && !file.startsWith("cluster-");
  return { ...(isOpen && { minimum: 0 }), ...schema, type: whole.length > 1 ? whole : whole[0]! };
}

const isAnything = (schema: Schema): boolean => !(schema.type ?? schema.anyOf ?? schema.$ref);

function mapValues<From, To>(
  record: Readonly<Record<string, From>>,
  map: (value: From, key: string) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, map(value, key)]));
}
