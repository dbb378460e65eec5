import type { Choices } from "../plan/choices.ts";

/** What a job wants of the MQTT streams of an account, and what the servers have. */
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
   * Clients with clean sessions are connected. When one leaves, also in a restart, its server deletes the sequence that
   * its record had. After a replacement, that is the session of another client.
   */
  readonly hasCleanSessions: boolean;
}

export interface MqttDecision {
  /** Why none of the wanted streams is restored. */
  readonly refusal?: "merge" | "part" | "connected" | undefined;
  /** The streams that a merge leaves alone. What they lack of a backup, the server has deleted on purpose. */
  readonly skipped: readonly string[];
}

/** MQTT's streams are one database, so they are never merged, and only restored together while it is in use. Pure. */
export function decideMqtt(one: MqttCase): MqttDecision {
  const { ifExists, wanted, live, mixed, begun, isInUse, hasCleanSessions } = one;
  // A stream that a killed run has blocked or deleted must come back.
  const fresh = wanted.filter((name) => !begun.includes(name));
  if (fresh.some((name) => mixed.includes(name))) return { refusal: "merge", skipped: [] };
  const changed = fresh.filter((name) => ifExists === "replace" || !live.includes(name));
  const leavesSome = live.some((name) => !changed.includes(name) && !begun.includes(name));
  if (isInUse && changed.length > 0 && leavesSome) return { refusal: "part", skipped: [] };
  if (isInUse && changed.length > 0 && hasCleanSessions) return { refusal: "connected", skipped: [] };
  return { skipped: ifExists === "merge" ? fresh.filter((name) => live.includes(name)) : [] };
}
