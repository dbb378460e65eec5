type Fields = Readonly<Record<string, unknown>>;

const text = (value: unknown): string =>
  value === undefined ? "none" : JSON.stringify(value, (key, inner) => (key.startsWith("_nats.") ? undefined : inner));

/** Describes changed fields of a configuration: "max_age: 0 → 3600000000000". Pure. */
export function describeFields(fields: readonly string[], before: Fields, after: Fields): string[] {
  return fields.map((field) => `${field}: ${text(before[field])} → ${text(after[field])}`);
}
