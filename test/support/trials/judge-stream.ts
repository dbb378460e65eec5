import type { Loss, PlannedStream } from "./round.ts";
import { nothing, type Snapshot } from "./snapshot.ts";

/** The test's own knowledge of a stream. */
export interface StreamRecord {
  readonly plan: PlannedStream;
  /** The servers of its replicas when the disaster happened. */
  readonly homes: readonly string[];
  /** The content of each backup, the newest last. */
  readonly backups: readonly Snapshot[];
  /** Relight saw the stream when it held something. */
  readonly seen: boolean;
  /** Its content when the disaster happened. */
  readonly held: Snapshot;
}

/** What must exist after a recovery, and what cannot be recovered. */
export interface Claim {
  readonly owed: Snapshot;
  readonly by: "a replica" | "a backup" | "nobody";
  readonly lost: number;
  /** Relight can know about the loss: it saw the stream, has a backup of it, or removes its server. */
  readonly knowable: boolean;
}

/** The content of a living replica if there is one, otherwise that of the newest backup. */
export function claimOf({ homes, backups, held, seen }: StreamRecord, losses: readonly Loss[]): Claim {
  const gone = losses.filter(({ disk, returns }) => !returns || disk === "emptied").map(({ server }) => server);
  if (homes.some((home) => !gone.includes(home))) return { owed: held, by: "a replica", lost: 0, knowable: true };
  const newest = backups.at(-1);
  const saved = newest ?? nothing;
  const lost = [...held.messages].filter(([sequence, message]) => saved.messages.get(sequence) !== message).length;
  const removed = losses.some(({ server, returns }) => !returns && homes.includes(server));
  const knowable = seen || removed || saved.messages.size > 0;
  return { owed: saved, by: newest ? "a backup" : "nobody", lost, knowable };
}

/**
 * Describes what is missing. Undefined if nothing is. `now`: null if the stream does not exist. `written`: messages
 * that were acknowledged since the disaster. They may have other sequences now.
 */
export function shortfall(
  { owed, by }: Claim,
  now: Snapshot | null,
  written: readonly string[] = [],
): string | undefined {
  if (now === null) return by === "nobody" ? undefined : `is not there, and ${by} has ${owed.messages.size} messages`;
  const missing = [...owed.messages].filter(([sequence, message]) => now.messages.get(sequence) !== message);
  if (missing.length > 0) {
    const [first] = missing;
    const what = `lacks ${missing.length} of the ${owed.messages.size} messages that ${by} has`;
    return `${what}, from sequence ${first?.[0]} on; it holds ${now.messages.size}`;
  }
  for (const [consumer, open] of owed.open) {
    const left = now.open.get(consumer);
    if (left === undefined) return `lacks the consumer ${consumer}, which ${by} has`;
    if (left < open) return `its consumer ${consumer} has ${left} messages to acknowledge, not ${open} as ${by} knows`;
  }
  const there = new Set(now.messages.values());
  const forgotten = written.filter((message) => !there.has(message)).length;
  if (forgotten > 0) return `lacks ${forgotten} of ${written.length} messages that it acknowledged after the disaster`;
  return undefined;
}
