import { rm } from "node:fs/promises";
import { join } from "node:path";
import { editArchive } from "../../archive/edit/edit-archive.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { unarchivedConsumers } from "../../archive/unarchived-consumers.ts";
import type { ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import { scratchDirectory } from "../../system/files/scratch-directory.ts";
import { consumerSpec } from "./conversion-spec.ts";
import type { PreparedRestore } from "./prepare-restore.ts";

export interface ArchiveToSend extends AsyncDisposable {
  readonly archive: string;
  readonly archiveBytes: number;
}

/**
 * Consumers that are created by request once the stream is there. They have no position, and a server refuses a v2
 * archive with such a consumer. Source: nats-server server/stream_backup.go. Pure.
 */
export function lateConsumers({ plan, facts }: PreparedRestore): readonly ConsumerFacts[] {
  if (plan.route !== "as-is" || plan.format !== "v2") return [];
  return facts.consumers.filter(({ name, state }) => !state && plan.expected.consumers.includes(name));
}

/**
 * The archive to send on the route `as-is`. If consumers must change, this is an edited copy, because such an archive
 * cannot be converted while it is sent. Throws what {@link editArchive} throws.
 */
export async function archiveToSend(
  prepared: PreparedRestore,
  options: { readonly tool: string; readonly signal?: AbortSignal | undefined },
): Promise<ArchiveToSend> {
  const { plan, stored } = prepared;
  const { change } = plan.consumerEdit;
  const late = lateConsumers(prepared).map(({ name }) => ({ name, reason: "it is created afterwards" }));
  const leaveOut = [...plan.consumerEdit.leaveOut, ...late];
  const same = leaveOut.length + change.length + unarchivedConsumers(stored.manifest).length === 0;
  if (plan.route !== "as-is" || same) return { ...stored, [Symbol.asyncDispose]: async () => {} };
  const directory = await scratchDirectory();
  const dispose = (): Promise<void> => rm(directory, { recursive: true, force: true });
  try {
    const target = join(directory, "edited");
    await editArchive(stored, {
      spec: { ...consumerSpec(plan), leaveOutConsumers: leaveOut },
      target,
      tool: options.tool,
      signal: options.signal,
    });
    const [made = stored] = await readBackup(target);
    return { archive: made.archive, archiveBytes: made.archiveBytes, [Symbol.asyncDispose]: dispose };
  } catch (error) {
    await dispose();
    throw error;
  }
}
