import { chmod, mkdir, symlink, writeFile } from "node:fs/promises";
import { delimiter, dirname, join } from "node:path";
import { isExecutable } from "../../src/drill/servers/find-server.ts";

/** The text of a program that only answers `--version`, like a nats-server. */
export function versionTeller(version: string): string {
  return `#!/bin/sh\necho "nats-server: v${version}"\n`;
}

/** Writes a program (a shell script) and the directories above it. Returns its path. */
export async function writeProgram(path: string, text: string): Promise<string> {
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, text);
  await chmod(path, 0o755);
  return path;
}

/** Makes a directory that can replace the whole PATH. It contains only the named programs of this machine. */
export async function onlyPrograms(directory: string, names: readonly string[]): Promise<string> {
  await mkdir(directory, { recursive: true });
  for (const name of names) {
    for (const folder of (process.env.PATH ?? "").split(delimiter)) {
      if (!(await isExecutable(join(folder, name)))) continue;
      await symlink(join(folder, name), join(directory, name));
      break;
    }
  }
  return directory;
}
