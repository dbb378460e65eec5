import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Ajv2020, type ValidateFunction } from "ajv/dist/2020.js";

const directory = fileURLToPath(new URL("../../schemas/", import.meta.url));

const names = globSync("*.json", { cwd: directory }).map((file) => basename(file, ".json"));
/** Shared by the test files of a process, because to compile a schema takes longer than most tests do. */
let compiler: Ajv2020 | undefined;

function loadSchemas(): Ajv2020 {
  const quickToCompile = { inlineRefs: false, code: { optimize: false } };
  const ajv = new Ajv2020({ allowUnionTypes: true, strictTypes: false, allErrors: true, ...quickToCompile });
  for (const name of names) {
    const schema: unknown = JSON.parse(readFileSync(join(directory, `${name}.json`), "utf8"));
    ajv.addSchema(closed(schema) as Record<string, unknown>);
  }
  return ajv;
}

/** The JSON Schemas that Relight ships. */
export class ShippedSchemas {
  readonly names: readonly string[] = names;

  /** Asserts that a value matches a schema and has no fields that the schema does not list. */
  check(name: string, value: unknown): void {
    const validate = this.#validator(name);
    if (validate(value)) return;
    const errors = validate.errors ?? [];
    const text = errors.map((error) => `${error.instancePath} ${error.message} ${JSON.stringify(error.params)}`);
    assert.fail(`${name}.json does not describe ${JSON.stringify(value).slice(0, 2_000)}\n${text.join("\n")}`);
  }

  /** True if a value matches a schema. */
  accepts(name: string, value: unknown): boolean {
    return this.#validator(name)(value);
  }

  #validator(name: string): ValidateFunction {
    compiler ??= loadSchemas();
    const validate = compiler.getSchema(`relight:/schemas/${name}.json`);
    assert.ok(validate, `there is no schema ${name}.json`);
    return validate as ValidateFunction;
  }
}

/**
 * Returns a schema that does not allow additional fields. The shipped schemas allow them, because later releases may
 * add some. The strict ones find fields that a schema has forgotten.
 */
function closed(schema: unknown): unknown {
  if (Array.isArray(schema)) return schema.map(closed);
  if (typeof schema !== "object" || schema === null) return schema;
  const entries = Object.entries(schema).map(([key, value]) => [key, closed(value)] as const);
  const copy = Object.fromEntries(entries);
  // A property may itself be called "properties". Schemas of objects have a type.
  if (copy.type === "object" && "properties" in copy && !("additionalProperties" in copy)) {
    copy.additionalProperties = false;
  }
  return copy;
}
