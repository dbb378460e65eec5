import { plainly } from "./configuration-text.ts";

/** The keys of a section, each with those below it. */
type KeyTree = Readonly<Record<string, { readonly kind: { readonly keys?: KeyTree } }>>;

/** What to say of a key that a section does not have. */
export function unknownKey(name: string, keys: KeyTree): string {
  // What follows the colon may be a password.
  if (name.includes(":")) return `the colon after "${name.split(":")[0]}" needs a space after it`;
  const longer = Object.keys(keys).filter((one) => one.startsWith(`${name.toLowerCase()} `));
  if (longer.length > 1) return `there is no key "${name}", but there are these: ${longer.join(", ")}`;
  const nearest = nearestName(name, Object.keys(keys));
  if (nearest !== undefined) return `there is no key "${name}"; did you mean "${nearest}"?`;
  const below = Object.keys(keys).filter((one) =>
    Object.keys(keys[one]?.kind.keys ?? {})
      .map(plainly)
      .includes(plainly(name)),
  );
  if (below.length > 0)
    return `"${name}" belongs below ${below
      .map((one) => `"${one}"`)
      .join(", ")
      .replace(/, (?="[^"]*"$)/, " or ")}`;
  return `there is no key "${name}"; these are possible here: ${Object.keys(keys).join(", ")}`;
}

/** The known name that was probably meant; undefined where none is close. */
export function nearestName(typed: string, names: readonly string[]): string | undefined {
  const plain = plainly(typed.slice(0, 100));
  const ranked = names
    .map((name) => ({ name, distance: distanceOf(plain, plainly(name)) }))
    .sort((a, b) => a.distance - b.distance);
  const [best] = ranked;
  return best && best.distance <= Math.max(1, Math.floor(plain.length / 3)) ? best.name : undefined;
}

/** How many letters have to be inserted, left out or replaced. */
function distanceOf(one: string, other: string): number {
  let row = Array.from({ length: other.length + 1 }, (_, index) => index);
  for (const [at, letter] of [...one].entries()) {
    const next = [at + 1];
    for (let index = 0; index < other.length; index++) {
      const replaced = (row[index] as number) + (letter === other[index] ? 0 : 1);
      next.push(Math.min(replaced, (row[index + 1] as number) + 1, (next[index] as number) + 1));
    }
    row = next;
  }
  return row.at(-1) as number;
}
