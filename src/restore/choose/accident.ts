import { isDeepStrictEqual } from "node:util";
import { isBucketName } from "../../archive/read/bucket-content.ts";
import type { LossKind } from "../../backup/loss/compare-states.ts";
import { loadFailureWarning } from "../../backup/loss/possible-load-failures.ts";
import type { StreamLocation } from "../../hints/load-failure-hint.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import type { Limits } from "../../jetstream/limit-of.ts";
import type { OpenLoss } from "../../repository/losses/loss-status.ts";
import type { MergeNote } from "../../repository/restores/merge-notes.ts";
import { type AuditEvidence, auditText, isNotable } from "../../repository/snapshots/loss-record.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { EarlierStream } from "../../repository/snapshots/stream-record.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { countText, nameList, timeText } from "../../text/text.ts";

/** `purged` also stands for deleted messages. `went-back`: the stream lost its last messages, as after a crash. */
type AccidentKind = "purged" | "deleted" | "created-anew" | "went-back";

/** A loss that a merge can undo. */
export interface Accident {
  readonly account: string;
  readonly stream: string;
  /**
   * `unfinished`: a merge was killed, and the stream may be blocked or missing.
   * `failed-to-load`: the server still has the stream's files, so an undo is refused.
   */
  readonly kind: AccidentKind | "unfinished" | "failed-to-load";
  /** The time of the last backup before it; RFC 3339. */
  readonly backup: string;
  /** How many messages that backup has. */
  readonly messages: number;
  /** Set for a mass deletion in a bucket: how many keys or objects it took. */
  readonly deleted?: number | undefined;
  /** Set if the status shows it as a warning or a note, and not as a loss: how many messages were removed. */
  readonly removed?: number | undefined;
  /** Set if limits have removed the messages: those that were lowered. */
  readonly lowered?: readonly string[] | undefined;
  /** A restore has brought back only a part of that backup. */
  readonly isPartlyRestored?: true | undefined;
  /** Workers may have finished the jobs. Nothing tells, because a consumer was deleted or created again. */
  readonly isUnclear?: true | undefined;
  /** The stream's server may have restarted, and no health check has confirmed that the stream was deleted. */
  readonly mayHaveFailedToLoad?: true | undefined;
  /** The request that caused it, if the agent or a follower has recorded its audit event. */
  readonly audit?: AuditEvidence | undefined;
  /** The stream is in memory, and a server restart has emptied it. That raises no alarm. */
  readonly isRestart?: true | undefined;
  /** With `failed-to-load`: the server that has the files. */
  readonly server?: string | undefined;
}

/** The words that users and the JSON of an undo have for a loss. */
const accidentKinds: Readonly<Record<LossKind | "unfinished", Accident["kind"]>> = {
  vanished: "deleted",
  "created-anew": "created-anew",
  "went-back": "went-back",
  "messages-lost": "purged",
  unfinished: "unfinished",
};

/** An accident, and what to merge to undo it, oldest first. */
export interface FoundAccident extends Accident {
  readonly states: readonly StreamState[];
  /** When a backup first saw the stream after it; RFC 3339. */
  readonly seenAt?: string | undefined;
  /** The limits that its undo sets back. */
  readonly limits?: Limits | undefined;
  /** The `backupAt` of each `Removal` that its undo ends. */
  readonly removals?: readonly string[] | undefined;
  /** Only the counters of a queue show it. */
  readonly isCountedPurge?: true | undefined;
  /** No backup has recorded that purge, so no alarm keeps it open. */
  readonly isUnrecordedPurge?: true | undefined;
}

export const changesSequences = ({ kind }: Accident): boolean => kind !== "purged";

/** Open losses are undone first, also if a limit was lowered after them. `all`: those of the stream. Pure. */
export const isLaterLimit = ({ lowered, backup }: Accident, [first]: readonly Accident[]): boolean =>
  lowered !== undefined && backup > (first?.backup ?? backup);

/** Where the files of a stream that failed to load are. Pure. */
export function locateFiles({ server, account, stream }: Accident): StreamLocation & { readonly stream: string } {
  return { server, account: splitIdentity(account).account, stream };
}

/** The accident without what only its undo needs. Pure. */
export const toldAccident = ({
  states: _states,
  seenAt: _seenAt,
  limits: _limits,
  removals: _removals,
  isCountedPurge: _counted,
  isUnrecordedPurge: _unrecorded,
  ...told
}: FoundAccident): Accident => told;

/** Whether the backup before a loss is one that a merge has read or saved. */
export function isNoted({ backup, states }: FoundAccident, { backups, saved }: MergeNote): boolean {
  const noted = [...backups.map(({ entry }) => entry), ...saved];
  // A run gives an unchanged record a later time, and a followed state a new record.
  const isSame = ({ record }: StreamEntry): boolean =>
    states.some(({ entry }) => entry.record.pack === record.pack && entry.record.offset === record.offset);
  const times = noted.map(({ takenAt }) => takenAt);
  return noted.some(isSame) || (times.some((time) => time <= backup) && times.some((time) => time >= backup));
}

export const isSameStart = ({ states: [one] }: FoundAccident, { states: [other] }: FoundAccident): boolean =>
  isDeepStrictEqual(one?.entry.record, other?.entry.record);

/** Each state once, oldest first. Pure. */
export function inTimeOrder(states: readonly StreamState[]): readonly StreamState[] {
  const timeOf = ({ entry, until }: StreamState): string => until?.toISOString() ?? entry.takenAt;
  const byTime = new Map(states.map((state) => [timeOf(state), state]));
  return [...byTime.values()].sort((a, b) => (timeOf(a) < timeOf(b) ? -1 : 1));
}

/** Marks the states that follow the last one before a loss. `states`: of one stream, oldest first. Pure. */
export function markAfterLoss(states: readonly StreamState[]): StreamState[] {
  const lastBefore = states.findLastIndex(({ relation }) => relation === "before");
  return states.map((state, index) =>
    lastBefore >= 0 && index > lastBefore ? { ...state, relation: "after" } : state,
  );
}

/** Tells the states of a bucket which backup precedes its latest incident. Pure. */
export const withBaseline = (states: readonly StreamState[], incident: Accident | undefined): readonly StreamState[] =>
  incident && isBucketName(incident.stream)
    ? states.map((state) => ({ ...state, baselineAt: incident.backup }))
    : states;

export function accident(
  kind: LossKind | "unfinished",
  entry: StreamEntry,
  backups: readonly Omit<StreamState, "relation">[],
): FoundAccident {
  const states = backups.map((backup): StreamState => ({ ...backup, relation: "before" }));
  const { account, stream, takenAt: backup, messages } = (kind === "unfinished" && states.at(-1)?.entry) || entry;
  return { account, stream, kind: accidentKinds[kind], backup, messages, states };
}

/** Adds what backups have recorded about the cause. Pure. */
export const withCause = (found: FoundAccident, loss: OpenLoss | undefined): FoundAccident => ({
  ...found,
  ...(loss?.audit && { audit: loss.audit }),
  ...(loss?.kind === "restart" && { isRestart: true }),
});

/** The deletions lie after the oldest of its states. */
export function withDeletion(found: FoundAccident, deletion: EarlierStream["deletion"]): FoundAccident {
  const [first, ...later] = found.states;
  if (!deletion || !first) return found;
  return { ...found, deleted: deletion.keys, states: [{ ...first, deletedUpTo: deletion.upTo }, ...later] };
}

const happened: Readonly<Record<Accident["kind"], string>> = {
  purged: "lost messages",
  deleted: "was deleted",
  "created-anew": "was deleted and recreated",
  "went-back": "was rolled back to an earlier state",
  "failed-to-load": "failed to load",
  unfinished: "has an unfinished undo or merge",
};

/** "ORDERS was deleted after its backup of ...". */
export function accidentText({
  stream,
  kind,
  backup,
  deleted,
  removed,
  lowered,
  isPartlyRestored,
  isUnclear,
  mayHaveFailedToLoad,
  audit,
  isRestart,
}: Accident): string {
  const ofBackup = `the backup at ${timeText(backup)}`;
  if (kind === "unfinished") return `${stream} ${happened[kind]}`;
  if (kind === "failed-to-load") return `${stream} ${happened[kind]}, but its files are still on the server's disk`;
  if (mayHaveFailedToLoad) return `${stream} disappeared after ${ofBackup}. ${loadFailureWarning}`;
  if (isPartlyRestored) return `${stream} was only partially restored from ${ofBackup}`;
  const sequel = kind === "created-anew" ? ", and was recreated" : "";
  if (audit)
    return `${stream} ${auditText(audit)}${sequel}. Last backup before the loss: ${timeText(backup)}${repeatsText(audit)}`;
  if (isRestart) return `${stream} (memory storage) was emptied by a server restart after ${ofBackup}`;
  if (lowered)
    return `${stream} lost ${removed ? countText(removed, "message") : "messages"} after ${ofBackup} because ${nameList(lowered)} ${lowered.length === 1 ? "was" : "were"} lowered`;
  if (isUnclear) return `${stream} is missing messages from ${ofBackup}. Workers may have processed them`;
  if (removed) return `${stream} lost ${countText(removed, "message")} after ${ofBackup}`;
  if (deleted)
    return `${stream} had ${countText(deleted, stream.startsWith("OBJ_") ? "object" : "key")} deleted after ${ofBackup}`;
  return `${stream} ${happened[kind]} after ${ofBackup}`;
}

function repeatsText({ messages = 0, jobs }: AuditEvidence): string {
  const maxFinished = jobs?.maxFinished ?? 0;
  if (!isNotable(maxFinished, messages)) return "";
  return `. An undo will also redeliver up to ${countText(maxFinished, "job")} that workers have already completed`;
}
