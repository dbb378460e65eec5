// The script that the one file starts. It makes Node load the modules of the command line from the file's assets, each
// only when it is imported. Node's own `useVfs` does that too, but starts a third slower and takes 15 MB more.
import { createRequire, isBuiltin, registerHooks } from "node:module";
import { getAsset } from "node:sea";
import { pathToFileURL } from "node:url";

/** Without /proc, as in a chroot, Node knows only the name that was typed. This makes it absolute. */
const program = pathToFileURL(process.execPath);
/** Below the program itself, where no real file can be. */
const top = `${program.href}/`;

registerHooks({
  resolve(specifier, context, next) {
    if (isBuiltin(specifier)) return next(specifier, context);
    if (specifier.startsWith("./")) {
      return { url: new URL(specifier, `${top}dist/program/`).href, format: "module", shortCircuit: true };
    }
    // Some packages try for optional ones. Those must not come from whatever lies around on the host.
    throw Object.assign(new Error(`Cannot find module '${specifier}'`), { code: "MODULE_NOT_FOUND" });
  },
  load(url, context, next) {
    if (url.startsWith("node:")) return next(url, context);
    const name = url.slice(url.lastIndexOf("/") + 1);
    return { format: "module", source: getAsset(`dist/program/${name}`, "utf8"), shortCircuit: true };
  },
});

// In this script, `import` and `require` give only Node's own modules.
const { main } = createRequire(program)("./main.js") as typeof import("../../src/cli/main.ts");

// A command that never comes to its end must not look like a success.
process.exitCode = 1;
void main(process.argv.slice(2)).then((code) => {
  process.exitCode = code;
});
