// The library is compiled file by file, so it still imports packages that npm does not install with Relight.

import { globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { dirname, join, relative, sep } from "node:path";
import { clientFile, clientsDirectory, largePackages } from "./client-files.ts";
import { reachedDeclarations } from "./reached-declarations.ts";

/** The modules that the library gets from bundles. The command line has the last three inside its own bundle. */
export const bundledForLibrary = [...largePackages, "@smithy/core/config", "age-encryption", "@scure/base"];

export interface PackageFile {
  readonly exports: Readonly<Record<string, string | { readonly types?: string }>>;
  readonly dependencies: Readonly<Record<string, string>>;
}

/** The compiler writes a static import on one line. */
const staticImport = /^(?:import|export)\b(?:[^"\n]* from)? "([^".][^"]*)"/gm;
const dynamicImport = /\bimport\("([^".][^"]*)"\)/g;

/**
 * Points the imports of the compiled library in `dist` at the bundles, and removes the declarations that no entry
 * reaches. Throws if the code or the remaining types need another package than Relight's dependencies: that would work
 * in a clone, and fail once installed.
 */
export function linkLibrary(dist: string, { exports, dependencies }: PackageFile): void {
  const declarations = reachedDeclarations(dist, exports);
  for (const file of globSync("**/*.{js,d.ts}", { cwd: dist })) {
    const path = join(dist, file);
    const isCode = file.endsWith(".js");
    if (!isCode && !declarations.has(file)) {
      rmSync(path);
      continue;
    }
    const compiled = readFileSync(path, "utf8");
    const text = isCode ? withBundles(compiled, relative(dirname(path), join(dist, clientsDirectory))) : compiled;
    if (text !== compiled) writeFileSync(path, text);
    for (const [, name = ""] of [...text.matchAll(staticImport), ...text.matchAll(dynamicImport)]) {
      if (isBuiltin(name) || Object.keys(dependencies).some((one) => `${name}/`.startsWith(`${one}/`))) continue;
      throw new Error(
        `dist/${file} imports ${name}, which is not installed with Relight. Add it to the dependencies, or add it to ` +
          "bundledForLibrary, load it with import(), and keep its types out of the library's API.",
      );
    }
  }
}

/** A bundle is CommonJS, so its exports are the default export. */
const withBundles = (code: string, directory: string): string =>
  code.replace(dynamicImport, (whole, name: string) =>
    bundledForLibrary.includes(name)
      ? `import("${directory.replaceAll(sep, "/")}/${clientFile(name)}").then((bundle) => bundle.default)`
      : whole,
  );
