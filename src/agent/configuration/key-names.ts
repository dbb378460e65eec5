interface Renamable {
  readonly formerName?: string;
}

/** The documented name of a key, and its former name if it has one. Case and separators are ignored in both. */
export const keySpellings = (name: string, { formerName }: Renamable): readonly string[] =>
  formerName === undefined ? [name] : [name, formerName];

/**
 * A JSON Schema pattern for the other spellings of a key, or undefined if there are none. It does not match the
 * documented name, because strict validators reject a pattern that overlaps with `properties`.
 */
export function aliasPattern(name: string, { formerName }: Renamable): string | undefined {
  const anySeparator = "[ _-]";
  const words = name.split("_");
  // One alternative for each position of the first separator that is not an underscore.
  const alternatives = words
    .slice(1)
    .map((_, index) => `${words.slice(0, index + 1).join("_")}[ -]${words.slice(index + 1).join(anySeparator)}`);
  if (formerName !== undefined) alternatives.push(formerName.replaceAll(" ", anySeparator));
  return alternatives.length > 0 ? `^(?:${alternatives.join("|")})$` : undefined;
}
