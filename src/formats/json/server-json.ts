/** How JavaScript prints 2^63, the nearest number to Go's largest integer. */
const rounded = String(2 ** 63);
const largest = String(2n ** 63n - 1n);
const textOrNumber = /"(?:[^"\\]|\\.)*"|-?\d+/g;

/**
 * JSON for a server or the `nats` CLI. Programs write the largest 64-bit integer for "no limit". Reading it rounds it
 * up to a number that Go refuses, so it is written as it was.
 */
export function serverJson(value: unknown, indent?: number): string {
  const json = JSON.stringify(value, undefined, indent);
  return json.includes(rounded) ? json.replace(textOrNumber, (token) => (token === rounded ? largest : token)) : json;
}

/** Undefined if the text is not JSON. */
export function jsonIn<Value>(text: string): Value | undefined {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
