// The script that the one file starts. The program and the clients of the clouds are among the file's assets.
import { isBuiltin } from "node:module";
import { join } from "node:path";
import { compileFunction } from "node:vm";
import { launch } from "../../src/cli/launch.ts";
import { listOwnFiles, readOwnFile } from "../../src/system/own-files.ts";
import { clientFile, clientsDirectory } from "../package/client-files.ts";

const directory = `dist/${clientsDirectory}`;
const clients = new Map<string, { exports: unknown }>();

function requireOwn(name: string): unknown {
  if (isBuiltin(name)) return process.getBuiltinModule(name);
  // Some packages try for optional ones. Those must not come from whatever lies around on the host.
  if (!listOwnFiles(directory).includes(clientFile(name)))
    throw Object.assign(new Error(`Cannot find module '${name}'`), { code: "MODULE_NOT_FOUND" });
  const known = clients.get(name);
  if (known) return known.exports;
  const module = { exports: {} };
  const filename = `${directory}/${clientFile(name)}`;
  clients.set(name, module);
  const parameters = ["module", "exports", "require", "__filename"];
  const load = compileFunction(readOwnFile(filename).toString("latin1"), parameters, { filename });
  load(module, module.exports, requireOwn, join(process.execPath, filename));
  return module.exports;
}

const args = process.argv.slice(2);
// A command that never comes to its end must not look like a success.
process.exitCode = 1;
void launch(args, requireOwn)
  .main(args)
  .then((code) => {
    process.exitCode = code;
  });
