import type { RelightError } from "../../errors.ts";
import { failedToLoad, findLoadFailures } from "../../jetstream/accounts/load-failures.ts";
import type { Session } from "../../jetstream/session.ts";
import { findStreamServer } from "../../jetstream/stream-server.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { EventContext } from "../../system/context.ts";
import type { PlanInput, RestoreJob } from "../job/restore-job.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { targetStreams } from "../plan/target-streams.ts";

/**
 * Fails the streams whose restore would overwrite files that the server failed to load, and returns the other sources.
 * It must run before planning, which already sends trial requests under the stream's name. Throws CANCELLED.
 */
export async function refuseNotLoaded(
  job: RestoreJob,
  { sources, target }: PlanInput,
): Promise<readonly BackupSource[]> {
  // The check needs a user of the system account.
  if (!job.session.borrowSystem) return sources;
  const names = await Array.fromAsync(sources, (source) => targetName(job, source));
  const { byName } = targetStreams(target);
  const absent = [...new Set(names)].filter((name) => name !== "" && !byName.has(name));
  const refusals = await findCreationRefusals(job.context, job.session, absent);
  for (const [stream, error] of refusals) job.fail(stream, error);
  return sources.filter((_, index) => !refusals.has(names[index] ?? ""));
}

/** The errors for those of the missing streams that must not be created, by name. Throws CANCELLED. */
export async function findCreationRefusals(
  context: EventContext<StreamRestoreEvent>,
  session: Session,
  names: readonly string[],
): Promise<ReadonlyMap<string, RelightError>> {
  const { streams, location, error } = await findLoadFailures(context, session, names);
  if (!error) return new Map([...streams].map((stream) => [stream, failedToLoad({ ...location, stream })]));
  // The check itself has failed. A timeout on a standalone server refuses the restore, because a retry is cheap and may
  // find the stream. Other errors only cause a warning: a broken system user must not block a recovery. A cluster needs
  // no check, because it recreates its assigned streams itself.
  const server = findStreamServer(session.api);
  if (server?.isClustered) return new Map();
  const isUnanswered = error.code === "TIMEOUT" && error.context.subject !== undefined;
  if (server && isUnanswered) return new Map(names.map((name) => [name, error]));
  const text = `Cannot check for streams that failed to load. Restoring such a stream will overwrite its files. Cause: ${error.message}`;
  context.onEvent?.({ kind: "notice", stream: names[0] ?? "", text });
  return new Map();
}

/** Empty if the backup cannot be read. Its plan reports that. */
async function targetName({ choices, context }: RestoreJob, source: BackupSource): Promise<string> {
  const name = choices.as ?? choices.config?.name ?? source.stream;
  return name || ((await source.describe(context.signal).catch(() => undefined))?.config.name ?? "");
}
