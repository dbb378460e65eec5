import { readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";

/** The files of types that the `exports` of package.json lead to, relative to `dist`. */
export function reachedDeclarations(
  dist: string,
  exports: Readonly<Record<string, string | { readonly types?: string }>>,
): ReadonlySet<string> {
  const entries = Object.values(exports).flatMap((entry) => (typeof entry === "object" && entry.types) || []);
  const reached = new Set(entries.map((path) => relative("dist", path)));
  for (const file of reached) {
    const imports = readFileSync(join(dist, file), "utf8").matchAll(/(?:from |import[ (])"(\.[^"]+)\.[jt]s"/g);
    for (const [, other] of imports) reached.add(join(dirname(file), `${other}.d.ts`));
  }
  return reached;
}
