/** Matches a whole name. `*` stands for any characters, including the line separators that the server allows. Pure. */
export const wildcardExpression = (pattern: string): RegExp =>
  new RegExp(`^${pattern.replace(/[.+?^${}()|[\]\\]/g, "\\$&").replaceAll("*", ".*")}$`, "s");
