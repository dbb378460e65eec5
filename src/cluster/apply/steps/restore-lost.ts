import { rm } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { joinBackups } from "../../../archive/edit/join-backups.ts";
import { readBackup, type StoredStream } from "../../../archive/read-backup.ts";
import { isRelightError, RelightError } from "../../../errors.ts";
import { allowsReplicas } from "../../../restore/plan/account-limits.ts";
import { observeTarget } from "../../../restore/plan/observe-target.ts";
import type { RestoreTarget } from "../../../restore/plan/restore-plan.ts";
import { restoreStreams } from "../../../restore/restore-streams.ts";
import { scratchDirectory } from "../../../system/files/scratch-directory.ts";
import { warningMark } from "../recovery-request.ts";
import {
  accountOf,
  ask,
  type CarriedOut,
  pendingRestoreOf,
  planOutdated,
  type StepContext,
  streamOf,
} from "./step-context.ts";

/**
 * Restores a lost stream from its backup under its own name. Proves the archive first, and compares the stream with it
 * afterwards. Throws what the restore throws. An unfinished restore is removed then.
 */
export async function restoreLost(context: StepContext): Promise<CarriedOut> {
  const session = accountOf(context);
  const stream = streamOf(context);
  const { backup, replicas: wished } = context.step.arguments;
  if (backup === null) throw new RelightError("INTERNAL", `${context.step.id} names no backup`);
  const target = await context.target?.();
  // If the account only has limits for three replicas, the stream must be created with three.
  const replicas = wished !== null && target && !allowsReplicas(target.account, wished) ? null : wished;
  const found = (await readBackup(backup)).filter((one) => one.stream === stream);
  await using joined = await withMeanwhile(found, context);
  const { stored, added } = joined;
  const restore = async (
    into?: RestoreTarget,
  ): Promise<Awaited<ReturnType<typeof restoreStreams>>[number] | undefined> =>
    (
      await restoreStreams(session, {
        stored,
        target: into,
        wishes: {
          ifExists: "fail",
          replicas: replicas ?? undefined,
          liftInactiveThreshold: context.liftInactiveThreshold ?? false,
        },
        tool: context.tool,
        restored: context.restored,
        signal: context.signal,
        onEvent: (event) => {
          if (event.kind === "sending") context.say(`${event.bytes} of ${event.totalBytes} bytes sent`);
          if (event.kind === "finishing") context.say("the server creates the stream");
          if (event.kind === "replicating") context.say("proven on its leader; the other replicas are catching up");
        },
      })
    ).at(0);
  let result = await restore(target);
  const taken = result !== undefined && "error" in result && isRelightError(result.error, "STREAM_EXISTS");
  if (taken && !(await freeOrphanedName(context)))
    throw planOutdated(`${stream} exists: it was created in the meantime`);
  if (taken) result = await restore(await observeTarget(session, { oneByOne: true }));
  if (result === undefined) throw new RelightError("BACKUP_NOT_FOUND", `${backup} holds no backup of ${stream}`);
  if (result.status === "failed" || result.status === "refused") throw result.error;
  if (result.status !== "restored") throw new RelightError("RESTORE_FAILED", `${stream} was not restored`);
  const { outcome, seconds, info } = result.done;
  const { messages, last_seq } = info.state;
  const exact = outcome.consumers.filter((consumer) => consumer.outcome === "exact").length;
  return {
    evidence: [
      `restored from ${backup} in ${seconds.toFixed(1)} s: ${messages} messages, up to sequence ${last_seq}`,
      `${exact} of ${outcome.consumers.length} consumers have the position that they had in the backup`,
      ...(added > 0 ? [`${added} messages that were published since the loss follow those of the backup`] : []),
      ...outcome.notes,
      // The number of replicas is changed only until the next step.
      ...[...result.plan.warnings, ...result.plan.changes.filter((text) => !/replicas/.test(text))].map(
        (text) => warningMark + text,
      ),
    ],
  };
}

/**
 * Frees a name that is taken although no such stream exists (2.10, 2.15). This happens when a stream was restored and
 * its only server was then removed: the server waits for that restore again. Returns false if the stream does exist.
 */
async function freeOrphanedName(context: StepContext): Promise<boolean> {
  const { api } = accountOf(context);
  const stream = streamOf(context);
  try {
    await api.streamInfo(stream);
    return false;
  } catch (error) {
    if (!isRelightError(error, "STREAM_NOT_FOUND")) throw error;
  }
  context.say("the server says that the name is taken, but has no such stream: the name is deleted first");
  await ask(api, `STREAM.DELETE.${stream}`).catch((error: unknown) => {
    if (!isRelightError(error, "STREAM_NOT_FOUND")) throw error;
  });
  // The server answers before the deletion has reached all servers.
  await sleep(2_000, undefined, { signal: context.signal });
  return true;
}

interface JoinedBackup extends AsyncDisposable {
  readonly stored: readonly StoredStream[];
  /** Messages that are not in the backup. */
  readonly added: number;
}

/**
 * Joins the backup with the messages that were published to the stream's replacement, since their publishers got an
 * acknowledgement.
 */
async function withMeanwhile(found: readonly StoredStream[], context: StepContext): Promise<JoinedBackup> {
  const meanwhile = pendingRestoreOf(context)?.meanwhile ?? [];
  const [first] = found;
  if (first === undefined || meanwhile.length === 0) {
    return { stored: found, added: 0, [Symbol.asyncDispose]: async () => {} };
  }
  const directory = await scratchDirectory();
  const dispose = (): Promise<void> => rm(directory, { recursive: true, force: true });
  try {
    const others = (await Promise.all(meanwhile.map((one) => readBackup(one.backup)))).flat();
    const { tool, signal } = context;
    const stored = await joinBackups([first, ...others], { directory, tool, signal });
    return {
      stored: [stored],
      added: meanwhile.reduce((sum, one) => sum + one.messages, 0),
      [Symbol.asyncDispose]: dispose,
    };
  } catch (error) {
    await dispose();
    throw error;
  }
}
