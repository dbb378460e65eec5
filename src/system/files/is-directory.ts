import { stat } from "node:fs/promises";

/** Also false if the path does not exist or cannot be read: opening it later gives the reason. */
export async function isDirectory(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isDirectory() ?? false;
}
