/** The nearest number to Go's largest integer. */
const rounded = 2 ** 63;
const largest = JSON.rawJSON(String(2n ** 63n - 1n));

/**
 * JSON for a server or the `nats` CLI. Programs write the largest 64-bit integer for "no limit". Reading it rounds it
 * up to a number that Go refuses, so it is written as it was.
 */
export function serverJson(value: unknown, indent?: number): string {
  const json = JSON.stringify(value, undefined, indent);
  // A replacer is slow, and rarely needed.
  if (!json.includes(String(rounded))) return json;
  return JSON.stringify(value, (_key, field) => (field === rounded ? largest : field), indent);
}

/** Undefined if the text is not JSON. */
export function jsonIn<Value>(text: string): Value | undefined {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
