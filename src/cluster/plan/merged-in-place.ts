/**
 * Decides what happens to a live stream that has a lost stream's name. `seen` is that stream in the latest probe,
 * `remembered` is the ledger's entry, and `owed` its pending restore. A copy is a mirror or a stream with sources.
 */
import { isBucketName } from "../../archive/read/bucket-content.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import { countText } from "../../text/text.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { knownOr } from "../state/known.ts";
import { continuesBackup } from "../state/pending-restores.ts";
import { creationTimes, knownTimes } from "../state/stream-identity.ts";
import { isDamagedMirror } from "./damaged-mirrors.ts";
import type { LostStream } from "./find-lost-streams.ts";
import type { UsableBackup } from "./plan-request.ts";

/**
 * Whether the stream that has the name of a lost one is in use, so that the restore merges the backup into it.
 * Otherwise it is deleted first. Pure.
 */
export function isMergedInPlace(loss: LostStream, backup: UsableBackup): boolean {
  const { health, cutOff: interruptedRestore, isNameReused } = loss;
  if (health?.leader == null || health.state === null) return false;
  // A merge begins with a safety backup, which fails for a damaged mirror.
  if (isDamagedMirror(health)) return false;
  const { settings, state, remembered } = health;
  // A copy is normally deleted, or it would fill up from an origin that is restored before it.
  const isCopy = Boolean(settings?.mirror || settings?.sources.length);
  if (interruptedRestore) return !isCopy && hasWritesAfterInterruptedRestore(health, state.lastSeq, backup);

  // Relight already deleted it once. A controller, such as a Kubernetes operator, would only recreate it again.
  const wasRecreatedAfterDeletion = remembered?.deletedAt != null && isStreamRecreated(health);
  // The origin survived, and may no longer have what the mirror has copied since the loss.
  const isResumedMirror = settings?.mirror && remembered?.owed && continuesBackup(remembered.owed, state);
  if (wasRecreatedAfterDeletion || isResumedMirror) return true;
  if (isCopy) return false;
  // Even an empty stream that an application has recreated has settings of its own.
  return state.lastSeq > 0 || isNameReused === true || newConsumers(health, backup).length > 0;
}

/** Whether the stream has messages that the interrupted restore cannot have written. */
function hasWritesAfterInterruptedRestore(stream: StreamHealth, lastSeq: number, backup: UsableBackup): boolean {
  const { name, remembered } = stream;
  // The restore also appends the safety backups of messages that arrived after the loss.
  const appendedBackups = remembered?.owed?.meanwhile ?? [];
  const restoredLastSeq = appendedBackups.reduce((sum, appended) => sum + appended.lastSeq, backup.lastSeq);
  if (lastSeq > restoredLastSeq) return true;
  // A bucket or a rolled-back stream can have newer messages and still end before its backup.
  const mayBeShorter = isBucketName(name) || remembered?.loss !== undefined;
  return mayBeShorter && hasLaterMessages(stream, backup);
}

/** Whether a stream has another creation time than the lost one. A stub that the cluster makes keeps it. Pure. */
export function isStreamRecreated({ seen, remembered }: StreamHealth): boolean {
  const created = seen && knownOr(seen.created, null);
  return created !== null && remembered !== null && !isAmong(created, knownTimes(remembered));
}

const hasLaterMessages = ({ state }: StreamHealth, { trace, takenAt }: UsableBackup): boolean =>
  Date.parse(state?.lastTime ?? "") > Date.parse(trace?.lastTime ?? takenAt);

/** Consumers that were made since the loss. The cluster gives a stub those of the lost stream, without their positions. */
export function newConsumers({ seen, remembered }: StreamHealth, { created, consumers }: UsableBackup): string[] {
  const isStub = created === null || !seen || isAmong(created, creationTimes(seen));
  const inherited = isStub ? (remembered?.consumers ?? []) : [];
  const formerNames = new Set([...(consumers ?? []), ...inherited].map(nameOf));
  const durable = (seen ? knownOr(seen.consumers, []) : []).filter((consumer) => knownOr(consumer.durable, true));
  return durable.map(nameOf).filter((name) => !formerNames.has(name));
}

const nameOf = ({ name }: { readonly name: string }): string => name;

/** What comes back and what stays, as far as counters tell. Pure. */
export function mergeText({ key, name, health }: LostStream, backup: UsableBackup): string {
  if (isBucketName(name)) {
    return `${key}: missing keys will be restored, and newer writes will be kept`;
  }
  const messages = health?.state?.messages ?? 0;
  const consumers = health ? newConsumers(health, backup).length : 0;
  const staying = [
    ...(messages > 0 ? [`${countText(messages, "existing message")}`] : []),
    ...(consumers > 0 ? [countText(consumers, "newer consumer")] : []),
  ];
  const kept = staying.length > 0 ? `. The restore will keep ${staying.join(" and ")}` : "";
  return `${key}: missing messages will be restored from a backup of ${countText(backup.messages, "message")}${kept}`;
}
