import { randomBytes } from "node:crypto";
import { appendFileSync } from "node:fs";
import { mkdir, readdir, readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { type Context, clockOf } from "../../system/context.ts";
import { hashOf, type RunHead, type RunPlace, type StoredRun, validMs } from "./run-place.ts";
import type { StreamLine } from "./stream-line.ts";

/** Keeps each run as a file of JSON lines, of which the first is its head. Looking deletes the files that are too old. */
export function runFiles(context: Context, directory: string): RunPlace {
  return {
    find: async (key) => {
      const found: StoredRun[] = [];
      for (const file of await readdir(directory).catch(() => [])) {
        const path = join(directory, file);
        const writtenAt = (await stat(path).catch(() => undefined))?.mtimeMs ?? 0;
        if (clockOf(context).now() - writtenAt > validMs) await rm(path, { force: true }).catch(() => {});
        else if (file.includes(nameOf(key))) found.push(...(await readRun(path)));
      }
      return found;
    },
    create: async (keys, head, lines) => {
      await mkdir(directory, { recursive: true, mode: 0o700 });
      const names = [...new Set(keys.map(nameOf)), randomBytes(4).toString("hex")];
      const path = join(directory, `${names.join("-")}.jsonl`);
      // Synchronous, so that a kill loses no line. A line that a crash of the host loses only makes its stream "exist".
      const write = async (some: readonly (RunHead | StreamLine)[]): Promise<void> =>
        appendFileSync(path, some.map((line) => `${JSON.stringify(line)}\n`).join(""), { mode: 0o600 });
      await write([head, ...lines]);
      return {
        ahead: 0,
        write,
        add: (some) => void write(some).catch(() => {}),
        remove: () => rm(path, { force: true }),
        [Symbol.asyncDispose]: async () => {},
      };
    },
  };
}

const nameOf = (key: string): string => hashOf(key).slice(0, 16);

async function readRun(path: string): Promise<StoredRun[]> {
  const text = await readFile(path, "utf8").catch(() => "");
  const [head, ...lines] = text.split("\n").flatMap(parsed) as [RunHead?, ...StreamLine[]];
  return head?.since ? [{ head, lines, remove: () => rm(path, { force: true }) }] : [];
}

/** The last line may be cut off. */
function parsed(line: string): unknown[] {
  try {
    return [JSON.parse(line)];
  } catch {
    return [];
  }
}
