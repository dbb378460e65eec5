import { copyFile, link, open, readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { configFileName, parseConfigEntry } from "../../formats/directory/config-layout.ts";

/**
 * Keeps the files of streams that are no longer in the account when a new backup replaces an older one: they may be the
 * last copy. Returns the names of these streams. Throws errors of the file system.
 */
export async function keepVanished(older: string, newer: string, present: ReadonlySet<string>): Promise<string[]> {
  const names = await readdir(older).catch((): string[] => []);
  const taken = new Set(await readdir(newer));
  const vanished = new Set<string>();
  for (const name of names.filter((one) => one.endsWith(".json"))) {
    const stream = await streamOf(join(older, name));
    if (stream === undefined || present.has(stream)) continue;
    vanished.add(stream);
    for (const file of [name, configFileName.data(stream)]) {
      if (!names.includes(file) || taken.has(file)) continue;
      await keep(join(older, file), join(newer, file));
      taken.add(file);
    }
  }
  return [...vanished].sort();
}

/** Makes a hard link, which needs no space, or a copy if the file system has no hard links. */
async function keep(from: string, to: string): Promise<void> {
  try {
    await link(from, to);
  } catch {
    await copyFile(from, to);
    await using copy = await open(to, "r+");
    await copy.sync();
  }
}

/** The stream that a configuration file belongs to; undefined if the file is damaged. */
async function streamOf(path: string): Promise<string | undefined> {
  try {
    const entry = parseConfigEntry(await readFile(path), path);
    return entry.type === "stream" || entry.type === "consumer" ? entry.stream : undefined;
  } catch {
    return undefined;
  }
}
