// For `node --import`: when the process ends, ~/imports.txt has the name of every module that it has asked for.
import { writeFileSync } from "node:fs";
import { registerHooks } from "node:module";
import { homedir } from "node:os";
import { join } from "node:path";
import { isMainThread } from "node:worker_threads";

const names = new Set<string>();
registerHooks({
  resolve(name, context, next) {
    names.add(name);
    return next(name, context);
  },
});
if (isMainThread) process.on("exit", () => writeFileSync(join(homedir(), "imports.txt"), [...names].join("\n")));
