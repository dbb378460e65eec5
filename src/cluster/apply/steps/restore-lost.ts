import { setTimeout as sleep } from "node:timers/promises";
import { readBackup } from "../../../archive/read-backup.ts";
import { ignoring, isRelightError, RelightError } from "../../../errors.ts";
import { allowsReplicas } from "../../../restore/plan/account-limits.ts";
import { observeTarget } from "../../../restore/plan/observe-target.ts";
import type { RestoreTarget } from "../../../restore/plan/restore-plan.ts";
import { restoreStreams } from "../../../restore/restore-streams.ts";
import { directorySources } from "../../../source/directory-source.ts";
import { joinedSource } from "../../../source/joined-source.ts";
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
  const { backup, replicas: wanted } = context.step.arguments;
  if (backup === null) throw new RelightError("INTERNAL", `${context.step.id} names no backup`);
  const target = await context.target?.();
  // If the account only has limits for three replicas, the stream must be created with three.
  const replicas = wanted !== null && target && !allowsReplicas(target.account, wanted) ? null : wanted;
  const found = (await context.sourcesAt?.(backup, stream)) ?? directorySources(await readBackup(backup));
  // The messages that were published to the stream's replacement follow, since their publishers got an acknowledgement.
  const meanwhile = pendingRestoreOf(context)?.meanwhile ?? [];
  const later = directorySources((await Promise.all(meanwhile.map((one) => readBackup(one.backup)))).flat());
  const sources = found.filter((one) => one.stream === stream).map((one) => later.reduce(joinedSource, one));
  const added = meanwhile.reduce((sum, one) => sum + one.messages, 0);
  const restore = async (
    into?: RestoreTarget,
  ): Promise<Awaited<ReturnType<typeof restoreStreams>>[number] | undefined> =>
    (
      await restoreStreams(session, {
        sources,
        target: into,
        ifExists: "fail",
        replicas: replicas ?? undefined,
        liftInactiveThreshold: context.liftInactiveThreshold ?? false,
        tool: context.tool,
        restored: context.restored,
        sharedLog: context.restoreLog,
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
  if (await api.findStream(stream)) return false;
  context.say("the server says that the name is taken, but has no such stream: the name is deleted first");
  await ask(api, `STREAM.DELETE.${stream}`).catch(ignoring("STREAM_NOT_FOUND"));
  // The server answers before the deletion has reached all servers.
  await sleep(2_000, undefined, { signal: context.signal });
  return true;
}
