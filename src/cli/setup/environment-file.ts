// The EnvironmentFile of a unit, as systemd.exec(5) describes it. It is no shell script and no .env file: "export" makes
// the name invalid, and "#" after a value is a part of the value.

const singleQuoted = "'[^']*'?";
const doubleQuoted = String.raw`"(?:[^"\\]|\\.)*"?`;
/** Quotes have no meaning once a plain value has begun. */
const plain = String.raw`(?:[^\\\r\n]|\\.)*`;
const quoted = String.raw`[ \t]*(?:${singleQuoted}|${doubleQuoted})`;
const lines = new RegExp(String.raw`\s*(?:[#;][^\r\n]*|([^=\r\n]*)=((?:${quoted})*)[ \t]*(${plain})|[^\r\n]+)`, "gs");

const unquoted = (part: string): string =>
  part.startsWith("'")
    ? part.replace(/^'|'$/g, "")
    : part.replace(/^"|"$|\\\n|\\(["\\`$])/g, (_, escaped = "") => escaped);

/** The variables that systemd takes from this text. Pure. */
export function parseEnvironmentFile(text: string): Readonly<Record<string, string>> {
  const variables = [...text.matchAll(lines)].flatMap(([, key = "", start = "", rest = ""]) => {
    const name = key.trimEnd();
    if (!/^[A-Za-z_]\w*$/.test(name)) return [];
    const parts = (start.match(new RegExp(quoted, "gs")) ?? []).map((part) => unquoted(part.trimStart()));
    return [[name, parts.join("") + rest.replace(/\\\n|\\(.)|[ \t]+$/gs, (_, escaped = "") => escaped)] as const];
  });
  return Object.fromEntries(variables);
}

/** A line that gives a variable exactly this value. Pure. */
export const environmentLine = (name: string, value: string): string =>
  `${name}=${/^[\w@%+=:,./?&~-]*$/.test(value) ? value : `"${value.replace(/["\\`$]/g, "\\$&")}"`}\n`;
