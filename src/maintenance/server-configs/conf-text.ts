/** A value that the server takes from its environment. */
export class Variable {
  readonly name: string;

  constructor(name: string) {
    this.name = name;
  }
}

export type ConfValue = string | number | boolean | Variable | Conf | readonly ConfValue[] | undefined;

/** A block of a nats-server's configuration. Entries that are undefined are left out. */
export interface Conf {
  readonly [key: string]: ConfValue;
}

/** Writes a configuration in the server's own syntax. Pure. */
export function confText(conf: Conf, indent = ""): string {
  const lines = Object.entries(conf).flatMap(([key, value]) => {
    const name = /^[A-Za-z_]\w*$/.test(key) && key.toLowerCase() !== "include" ? key : quoted(key);
    return value === undefined ? [] : `${indent}${name}: ${valueText(value, indent)}\n`;
  });
  return lines.join("");
}

function valueText(value: ConfValue, indent: string): string {
  if (typeof value === "string") return quoted(value);
  if (value instanceof Variable) return `$${value.name}`;
  // The largest limit that a server has is rounded up on its way through JSON.
  if (typeof value === "number") return String(Math.min(value, Number.MAX_SAFE_INTEGER));
  if (typeof value !== "object") return String(value);
  const inner = `${indent}  `;
  if (!Array.isArray(value)) return `{\n${confText(value as Conf, inner)}${indent}}`;
  return `[\n${value.map((item) => `${inner}${valueText(item, inner)}\n`).join("")}${indent}]`;
}

/** The server knows `\x`, but not the `\u` of JSON. Source: nats-server conf/lex.go. */
function quoted(text: string): string {
  const escaped = [...text].map((one) => {
    const code = one.charCodeAt(0);
    return code < 0x20 ? `\\x${code.toString(16).padStart(2, "0")}` : one.replace(/["\\]/, "\\$&");
  });
  return `"${escaped.join("")}"`;
}
