import { copyFile, link, open, readdir, readFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { parseConfigEntry } from "../../formats/directory/config-layout.ts";

/**
 * Keeps the files of streams that are no longer in the account when a new backup replaces an older one: they may be the
 * last copy. Returns the names of these streams. Throws errors of the file system.
 */
export async function keepVanished(older: string, newer: string, present: ReadonlySet<string>): Promise<string[]> {
  const names = await readdir(older).catch((): string[] => []);
  const taken = new Set(await readdir(newer));
  const vanished = new Set<string>();
  for (const name of names) {
    const stream = await streamOf(join(older, name));
    if (stream === undefined || present.has(stream)) continue;
    vanished.add(stream);
    if (!taken.has(name)) await keep(join(older, name), join(newer, name));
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

/**
 * The stream that a file belongs to. A data file is identified by its name, so it survives without its JSON files.
 * Undefined for a damaged JSON file, which must not be kept: a restore would reject the whole new backup.
 */
async function streamOf(path: string): Promise<string | undefined> {
  if (!path.endsWith(".json")) return /^stream_(.+)\.tgz$/.exec(basename(path))?.[1];
  try {
    const entry = parseConfigEntry(await readFile(path), path);
    return entry.type === "stream" || entry.type === "consumer" ? entry.stream : undefined;
  } catch {
    return undefined;
  }
}
