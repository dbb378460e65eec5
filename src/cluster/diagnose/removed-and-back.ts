import { timeText } from "../../text.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import type { Ledger } from "../state/ledger.ts";
import type { ObservedServer } from "../state/observed-server.ts";

/** A server that answers although it was removed from the meta group, or may have been. */
export interface RemovedAndBack {
  readonly kind: /** It was removed and is not a member, or its JetStream is off (2.9): its data does not count. */
    | "removed"
    /** It runs JetStream but is not a member, and the ledger knows of no removal. It may have just started. */
    | "stranger"
    /** It was removed, but is a member again under its old name, without its old data. */
    | "member-again";
  /** When Relight removed it; null: no removal is known. */
  readonly removedAt: string | null;
  /** One sentence for a person. */
  readonly text: string;
}

/** What a person should do with a removed server that is back. */
export const removedHint = "Stop it. It may come back only with a new server_name and an empty store directory.";

/**
 * Whether a server was removed and is back under its old name. It may still say that it is healthy: 2.15 keeps it out
 * of the meta group, older versions admit it again after a moment. null: it does not answer, it was never removed, or
 * Relight sees too little.
 */
export function removedAndBack(server: ObservedServer, { meta }: Probe, ledger?: Ledger): RemovedAndBack | null {
  if (server.answers !== true || !isKnown(meta) || meta.leader === null || !isKnown(meta.peers)) return null;
  const member = meta.peers.some(({ name }) => name === server.name);
  const removedAt = ledger?.servers.find(({ name }) => name === server.name)?.removedAt ?? null;
  if (removedAt === null) {
    if (member || !isKnown(server.jetstream) || !server.jetstream.enabled) return null;
    const text =
      "runs JetStream but is not a member of the meta group: it has just started, or it was removed and is back; its data does not count";
    return { kind: "stranger", removedAt, text };
  }
  const off = isKnown(server.jetstream) && !server.jetstream.enabled;
  const since = `was removed on ${timeText(removedAt)}`;
  if (member && off) {
    const text = `${since} and is back under its old name with its JetStream off: it counts for the quorum but holds nothing`;
    return { kind: "removed", removedAt, text };
  }
  return member
    ? {
        kind: "member-again",
        removedAt,
        text: `${since} and is a member again under its old name, without its old data`,
      }
    : {
        kind: "removed",
        removedAt,
        text: `${since} and is back under its old name: it is not a member, and its data does not count`,
      };
}
