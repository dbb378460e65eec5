// The files that come with Relight: in the package they are stored on disk, in the one file they are assets under their paths.
import { readdirSync, readFileSync } from "node:fs";
import { getAsset, getAssetKeys, isSea } from "node:sea";
import { fileURLToPath } from "node:url";

/** The top of the package is two levels up, from src/system/ and from dist/program/. */
const onDisk = (path: string): URL => new URL(`../../${path}`, import.meta.url);

/** The path of a file of the package. The one file has none. */
export const ownPath = (path: string): string => fileURLToPath(onDisk(path));

/** Reads a file by its path in the package: "schemas/status.json". Throws if there is none. */
export const readOwnFile = (path: string): Buffer =>
  isSea() ? Buffer.from(getAsset(path)) : readFileSync(onDisk(path));

/** The names of the files in a directory of the package, sorted. */
export function listOwnFiles(directory: string): readonly string[] {
  if (!isSea()) return readdirSync(onDisk(directory)).sort();
  const paths = getAssetKeys();
  return paths.flatMap((path) => (path.startsWith(`${directory}/`) ? [path.slice(directory.length + 1)] : [])).sort();
}
