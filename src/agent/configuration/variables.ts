// Characters of Unicode's private use area, which stand in for the braces of a variable while YAML is parsed.
const open = "\ue000";
const close = "\ue001";

/** Hides the braces of variables, which YAML takes for its own in `[${A}, ${B}]`. Offsets stay as they are. */
export const hideBraces = (text: string): string => text.replace(/\$\{(\w[^{}\n]{0,500})\}/g, `$$${open}$1${close}`);

export const showBraces = (text: string): string => text.replaceAll(open, "{").replaceAll(close, "}");

/** Where a kind of value takes variables. */
export type Variables =
  /** `${NAME}` anywhere, and `$NAME` as the whole value. */
  | "all"
  /** Names of streams and subjects may begin with a dollar sign. */
  | "in braces"
  /** A shell expands them itself, and never takes their values for commands. */
  | "none";

/**
 * Replaces `${NAME}` and `${NAME:-default}` from the environment. `$${` stands for `${`. Throws a TypeError for a
 * variable that is not set or empty.
 */
export function expandVariables(written: string, variables: Variables): string {
  if (variables === "none") return written;
  const [, escaped, whole] = (variables === "all" && /^\$(\$?)([A-Za-z_]\w*)$/.exec(written)) || [];
  if (escaped) return `$${whole}`;
  if (whole !== undefined && (whole in process.env || !/[a-z]/.test(whole))) return variable(whole);
  // It may be a password, so it is not quoted.
  if (whole !== undefined)
    throw new TypeError("the value refers to an unset environment variable; use $$ for a literal dollar sign");
  return written.replace(/\$\$\{|\$\{(?:(\w+)(?::-([^{}]*))?\})?/g, (found, name?: string, otherwise?: string) => {
    if (found === "$${") return "${";
    if (name !== undefined) return variable(name, otherwise);
    // biome-ignore lint/suspicious/noTemplateCurlyInString: the file's own syntax
    throw new TypeError("invalid variable reference; use ${NAME} or ${NAME:-default}, or $${ for a literal ${");
  });
}

function variable(name: string, otherwise?: string): string {
  // A secret that was made from a file often ends with that file's line break.
  const value = process.env[name]?.replace(/\r?\n$/, "");
  if (value) return value;
  if (otherwise !== undefined) return otherwise;
  throw new TypeError(`environment variable ${name} is ${value === undefined ? "not set" : "empty"}`);
}
