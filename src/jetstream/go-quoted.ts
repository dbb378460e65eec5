const letters: Readonly<Record<string, string>> = { a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };

/** The text that a server wrote between quotes with Go's `%q`. Pure. */
export const goUnquoted = (text: string): string =>
  text.replace(/\\(x[0-9a-f]{2}|u[0-9a-f]{4}|U00(?:0[0-9a-f]|10)[0-9a-f]{4}|.)/g, (_, code: string) =>
    code.length === 1 ? (letters[code] ?? code) : String.fromCodePoint(Number.parseInt(code.slice(1), 16)),
  );

/**
 * Parses the acknowledgement of a published message. Servers write the stream's name into it with `%q`, which is not
 * JSON for some characters. Throws SyntaxError. Pure.
 */
export function parseAck(text: string): unknown {
  if (!text.includes("\\")) return JSON.parse(text);
  const asJson = (_: string, name: string): string => `"stream":${JSON.stringify(goUnquoted(name))}`;
  return JSON.parse(text.replace(/"stream": ?"((?:[^"\\]|\\.)*)"/, asJson));
}
