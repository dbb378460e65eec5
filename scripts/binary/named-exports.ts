import { readFile } from "node:fs/promises";
import { dirname, relative } from "node:path";
import { pathToFileURL } from "node:url";
import type { Plugin } from "esbuild";

const namespace = "named-exports";

/**
 * Gives a CommonJS package that is loaded with `import()` the exports that Node would give it. In a split bundle esbuild
 * gives it only `default`. The client of S3 is such a package, and loads its sources of credentials in that way too.
 */
export const namedExports: Plugin = {
  name: namespace,
  setup(build) {
    build.onResolve({ filter: /^[^.]/ }, async ({ path, kind, resolveDir, importer, pluginData }) => {
      if (kind !== "dynamic-import" || pluginData === namespace) return undefined;
      const found = await build.resolve(path, { kind, resolveDir, importer, pluginData: namespace });
      if (found.errors.length > 0 || found.external) return undefined;
      const isCommonJs = !/^(?:import|export)\b/m.test(await readFile(found.path, "utf8"));
      if (!isCommonJs) return undefined;
      const exported = Object.keys(await import(pathToFileURL(found.path).href));
      const names = exported.filter((name) => /^\w+$/.test(name) && name !== "default");
      // The path appears in the bundle, which must be the same on every machine.
      const name = relative(build.initialOptions.absWorkingDir ?? ".", found.path).replaceAll("\\", "/");
      const contents = `const all = require(${JSON.stringify(found.path)});
        export default all;
        export const { ${names.join(", ")} } = all;`;
      return { path: name, namespace, pluginData: { contents, resolveDir: dirname(found.path) } };
    });
    build.onLoad({ filter: /./, namespace }, ({ pluginData }) => pluginData);
  },
};
