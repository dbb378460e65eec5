import { randomInt } from "node:crypto";
import type { Repository } from "../../repository/repository.ts";
import { restorePrefix } from "../../repository/restores/restore-objects.ts";
import { tryDelete } from "../../repository/store/deletions.ts";
import { listOwn } from "../../repository/store/object-names.ts";
import type { Context } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { type ProgressName, ProgressWriter, progressNames, readProgress } from "./progress-objects.ts";
import { hashOf, type RunPlace, type StoredRun, validMs } from "./run-place.ts";

/**
 * Keeps each run in the repository, as the progress of the only shard. Its first object has the head. The name has a
 * part of the hash of both keys, and a random number.
 */
export function runObjects(context: Context, repository: Repository): RunPlace {
  const { store } = repository;
  const remove = async (run: string, names: readonly string[]): Promise<void> => {
    const [head = "", ...rest] = names;
    if (await tryDelete(store, head).catch(() => false)) {
      return await inParallel(rest, 8, async (name) => void (await tryDelete(store, name)));
    }
    // The objects are locked, or this user may only add some. A prune deletes them later.
    using writer = new ProgressWriter(context, repository, { restore: run, index: 0 });
    await writer.flush("done");
  };
  return {
    find: async (key) => {
      const own = progressNames(await listOwn(store, restorePrefix)).filter(({ name }) => hasKey(name, key));
      const found: StoredRun[] = [];
      for (const [run, objects] of Map.groupBy(own, ({ name }) => name.split("-", 2).join("-"))) {
        if (!isOpen(objects, await store.now())) continue;
        const { head, lines } = await readProgress(repository, objects);
        const names = objects.map(({ name }) => name);
        if (head) found.push({ head, lines, remove: () => remove(run, names) });
      }
      return found;
    },
    create: async (keys, head, lines) => {
      const run = `${restorePrefix}${keys.map(nameOf).join("")}-${randomInt(100_000, 1_000_000)}`;
      const writer = new ProgressWriter(context, repository, { restore: run, index: 0 });
      writer.add({ head, lines });
      await writer.flush().catch((error: unknown) => {
        writer[Symbol.dispose]();
        throw error;
      });
      return {
        ...writer.lineWriter(),
        remove: async () => await remove(run, await writer.close()),
        [Symbol.asyncDispose]: async () => {
          await writer.flush("stopped").catch(() => {});
          await writer.close();
        },
      };
    },
  };
}

const nameOf = (key: string): string => hashOf(key).slice(0, 8);

const hasKey = (name: string, key: string): boolean =>
  [0, 8].some((at) => name.startsWith(nameOf(key), restorePrefix.length + at));

const isOpen = (objects: readonly ProgressName[], now: Date): boolean =>
  objects.every(({ state }) => state !== "done") && objects.some(({ modified }) => +now - +modified <= validMs);
