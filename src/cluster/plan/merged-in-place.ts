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
export function isMergedInPlace({ health, cutOff, another }: LostStream, backup: UsableBackup): boolean {
  if (health?.leader == null || health.state === null) return false;
  // A merge begins with a safety backup.
  if (isDamagedMirror(health)) return false;
  const { name, settings, state, remembered } = health;
  // A controller would only create it once more.
  if (!cutOff && remembered?.deletedAt != null && isStreamRecreated(health)) return true;
  // Its origin has lived on, and may not keep what the mirror has copied since.
  if (!cutOff && settings?.mirror && remembered?.owed && continuesBackup(remembered.owed, state)) return true;
  // A copy would fill up from an origin that is back before it.
  if (settings?.mirror || settings?.sources.length) return false;
  const sent = (remembered?.owed?.meanwhile ?? []).reduce((sum, one) => sum + one.lastSeq, backup.lastSeq);
  // A stream that went back can have newer messages and still end before its backup.
  const mayBeShorter = isBucketName(name) || remembered?.loss !== undefined;
  if (cutOff) return state.lastSeq > sent || (mayBeShorter && hasLaterMessages(health, backup));
  return state.lastSeq > 0 || (another === true && isBucketName(name)) || newConsumers(health, backup).length > 0;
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
  const old = new Set([...(consumers ?? []), ...(isStub ? (remembered?.consumers ?? []) : [])].map(nameOf));
  const durable = (seen ? knownOr(seen.consumers, []) : []).filter((one) => knownOr(one.durable, true));
  return durable.map(nameOf).filter((name) => !old.has(name));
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
