import { existsSync } from "node:fs";
import { readdir, rm, stat, truncate } from "node:fs/promises";
import { join } from "node:path";
import type { Dice } from "../trials/dice.ts";
import type { Kill } from "./history.ts";

/** Takes from the files of a stream what a power failure or a bad disk would. The server must be down. */
export async function damageStore(stream: string, loses: NonNullable<Kill["loses"]>, dice: Dice): Promise<string> {
  const directory = join(stream, "msgs");
  if (!existsSync(directory)) return "the server has no replica yet";
  const blocks = (await readdir(directory))
    .filter((name) => /^\d+\.blk$/.test(name))
    .sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
  const last = blocks.at(-1);
  if (last === undefined) return "it has no block";
  if (loses === "tail") {
    const { size } = await stat(join(directory, last));
    const left = Math.max(0, size - dice.between(1, dice.pick([100, 3_000, 20_000])));
    await truncate(join(directory, last), left);
    return `${last} keeps ${left} of ${size} bytes`;
  }
  await rm(join(directory, "index.db"), { force: true });
  if (loses === "index") return "index.db is gone";
  // A replica that loses its last block notices that it is behind. The newest of the others is in no backup yet.
  const lost = blocks.at(-2) ?? last;
  await rm(join(directory, lost));
  return `${lost} is gone, ${blocks.length - 1} are left`;
}
