/**
 * Matches a whole name. `*` stands for any characters, including the line separators that the server allows. Each part
 * is searched for once: a regular expression would backtrack for hours on a pattern with many stars. Pure.
 */
export function wildcardMatcher(pattern: string): (name: string) => boolean {
  const [first = "", ...middle] = pattern.split("*");
  const last = middle.pop();
  if (last === undefined) return (name) => name === pattern;
  return (name) => {
    if (!name.startsWith(first)) return false;
    let at = first.length;
    for (const part of middle) {
      const found = name.indexOf(part, at);
      if (found < 0) return false;
      at = found + part.length;
    }
    return name.slice(at).endsWith(last);
  };
}
