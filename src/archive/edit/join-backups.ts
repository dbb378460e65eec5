import { join } from "node:path";
import { RelightError } from "../../errors.ts";
import { formatOf } from "../format-of.ts";
import { readBackup, type StoredStream } from "../read-backup.ts";
import { editArchive } from "./edit-archive.ts";

export interface JoinOptions {
  /** An empty or new directory for temporary files and the result. */
  readonly directory: string;
  readonly tool: string;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Joins several backups of a stream into one: everything from the first, followed by the messages of the others, with
 * the next sequences. The consumers are those of the first. Throws what {@link editArchive} throws.
 */
export async function joinBackups(
  [first, ...others]: readonly [StoredStream, ...StoredStream[]],
  { directory, tool, signal }: JoinOptions,
): Promise<StoredStream> {
  const running = { tool, signal };
  let joined = first;
  for (const [index, other] of others.entries()) {
    const next = formatOf(other.archive) === "v2" ? other : await made(other, `next-${index}`);
    joined = await made(joined, `joined-${index}`, next.archive);
  }
  return joined;

  async function made(source: StoredStream, name: string, append?: string): Promise<StoredStream> {
    const target = join(directory, name);
    await editArchive(source, { ...running, spec: {}, format: "v2", target, append });
    const [backup] = await readBackup(target);
    if (backup === undefined) throw new RelightError("INTERNAL", `${target} cannot be read`);
    return backup;
  }
}
