import { existsSync, readFileSync } from "node:fs";
import { dirname, join, sep } from "node:path";

/** What has to be prepared for a test file. */
export interface TestNeeds {
  readonly servers: boolean;
  readonly build: boolean;
}

/** Tests find their servers through this file, and their commands through the other. */
const findsServers = "src/drill/servers/find-server.ts";
const startsCommands = "test/support/relight-process.ts";
/** Code that names a part of the built program, or a script that starts it. */
const namesBuild = /["/]dist["/]|`dist\/ui|bin\/relight|"bin"|demo\/agent\.ts/;

function reachedFrom(file: string): ReadonlySet<string> {
  const reached = new Set([file.replaceAll(sep, "/")]);
  for (const one of reached) for (const imported of sourceOf(one).imports) reached.add(imported);
  return reached;
}

/** Whether a file imports another one, through no more than so many steps. */
export const importsWithin = (file: string, other: string, steps: number): boolean =>
  steps > 0 && sourceOf(file).imports.some((one) => one === other || importsWithin(one, other, steps - 1));

/** Whether a test file can start the command line. */
export const startsRelight = (file: string): boolean => reachedFrom(file).has(startsCommands);

/** Works out the needs of a test file from what it imports. Paths are relative to the project. */
export function needsOf(file: string): TestNeeds {
  const reached = reachedFrom(file);
  const build = reached.has(startsCommands) || [...reached].some((one) => sourceOf(one).namesBuild);
  // A command may start a server of its own, as a drill does.
  return { build, servers: build || reached.has(findsServers) };
}

interface Source {
  readonly imports: readonly string[];
  readonly namesBuild: boolean;
}

const sources = new Map<string, Source>();

function sourceOf(file: string): Source {
  const known = sources.get(file);
  if (known) return known;
  const text = existsSync(file) ? readFileSync(file, "utf8") : "";
  const found = text.matchAll(/^(?:import|export)(?! type)[^;]*?from "(\.[^"]+)"|\bimport\("(\.[^"]+)"\)/gm);
  const imports = [...found].map(([, one, other]) => join(dirname(file), one ?? other ?? "").replaceAll(sep, "/"));
  const source = { imports, namesBuild: namesBuild.test(text) };
  sources.set(file, source);
  return source;
}
