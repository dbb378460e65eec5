import { nearestName } from "../../text/nearest-name.ts";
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
