import type { Choices } from "../plan/choices.ts";

/** The requested restore and the current state of an account's MQTT streams. */
export interface MqttCase {
  readonly ifExists: Choices["ifExists"];
  /** The streams that the job has backups of. */
  readonly wanted: readonly string[];
  readonly live: readonly string[];
  /** In a merge: the streams that would get two histories, their own and a backup's, or those of two backups. */
  readonly mixed: readonly string[];
  /** The streams that a killed run has restored, or has begun to change. */
  readonly begun: readonly string[];
  /** A server holds MQTT's state in memory. */
  readonly isInUse: boolean;
  /**
   * Clients with clean sessions are connected. When one disconnects, or its server restarts, the server deletes its
   * session record by sequence number. After a replacement, that sequence belongs to another client.
   */
  readonly hasCleanSessions: boolean;
}

export interface MqttDecision {
  /**
   * Why the wanted streams are refused, except for those in `begun`:
   * - `merge`: a stream would get two histories.
   * - `part`: MQTT is in use, and only some of its streams would be restored.
   * - `connected`: clients with clean sessions are connected.
   */
  readonly refusal?: "merge" | "part" | "connected" | undefined;
  /** The streams that a merge skips. The server has deliberately deleted the backed-up messages that they lack. */
  readonly skipped: readonly string[];
}

/** MQTT's streams are one database, so they are never merged, and only restored together while it is in use. Pure. */
export function decideMqtt(state: MqttCase): MqttDecision {
  const { ifExists, wanted, live, mixed, begun, isInUse, hasCleanSessions } = state;
  // A stream that an interrupted run has blocked or deleted must always be restored.
  const notBegun = wanted.filter((name) => !begun.includes(name));
  if (notBegun.some((name) => mixed.includes(name))) return { refusal: "merge", skipped: [] };
  const changed = notBegun.filter((name) => ifExists === "replace" || !live.includes(name));
  const isPartial = live.some((name) => !changed.includes(name) && !begun.includes(name));
  if (isInUse && changed.length > 0 && isPartial) return { refusal: "part", skipped: [] };
  if (isInUse && changed.length > 0 && hasCleanSessions) return { refusal: "connected", skipped: [] };
  return { skipped: ifExists === "merge" ? notBegun.filter((name) => live.includes(name)) : [] };
}
