import { randomBytes } from "node:crypto";
import { readdir, rm, stat, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { fileNameOf, markedName } from "./file-name-of.ts";
import { isDirectory } from "./make-directory.ts";

/** The characters that a stream's name may have, and that exFAT, NTFS and Windows shares refuse. */
const refused = /[<:"|?]/g;

const isOdd = (name: string): boolean => name.search(refused) >= 0;
const folded = (name: string): string => name.normalize().toUpperCase();

/**
 * Chooses the names of streams in a directory. Each gets its `fileNameOf`, unless the volume refuses that name or cannot
 * tell it from another: "orders" would replace the backup of "ORDERS". Such a name ends with a hash.
 */
export async function namesOnVolume(
  directory: string,
  streams: readonly string[],
): Promise<(stream: string) => string> {
  const existing = new Set(await readdir(directory).catch((): string[] => []));
  const alike = Map.groupBy(new Set([...existing, ...streams.map((stream) => fileNameOf(stream))]), folded);
  const hasTwin = (name: string): boolean => (alike.get(folded(name))?.length ?? 0) > 1;

  const fresh = streams.map((stream) => fileNameOf(stream)).filter((name) => !existing.has(name));
  // Most directories need no test.
  const isMixed = fresh.some(hasTwin) && (await tryName(directory, "a", "A")) === "found";
  const isRefused = fresh.some(isOdd) && (await refusesOddNames(directory));
  return (stream) => {
    const name = fileNameOf(stream);
    if (existing.has(name)) return name;
    const marked = markedName(stream, stream.replace(refused, "_"));
    return existing.has(marked) || (isMixed && hasTwin(name)) || (isRefused && isOdd(name)) ? marked : name;
  };
}

/** Replaces the characters that the directory's volume refuses. Different names may become equal. */
export async function acceptedName(directory: string, name: string): Promise<string> {
  return isOdd(name) && (await refusesOddNames(directory)) ? name.replace(refused, "_") : name;
}

const refusesOddNames = async (directory: string): Promise<boolean> =>
  (await tryName(directory, '<:"|?', "")) === "refused";

/** Writes an empty file whose name ends with `written`, and looks for one that ends with `sought`. */
async function tryName(directory: string, written: string, sought: string): Promise<"found" | "missing" | "refused"> {
  let place = resolve(directory);
  while (!(await isDirectory(place)) && dirname(place) !== place) place = dirname(place);
  const stem = join(place, `.relight-${randomBytes(4).toString("hex")}-`);
  try {
    await writeFile(stem + written, "", { flag: "wx" });
  } catch {
    return "refused";
  }
  const found = await stat(stem + sought).catch(() => undefined);
  await rm(stem + written, { force: true }).catch(() => {});
  return found ? "found" : "missing";
}
