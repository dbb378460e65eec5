import { readFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "..", "..");

/** Reads a file by its path from the project's root. */
export const readProjectFile = (path: string): string => readFileSync(join(root, path), "utf8");
