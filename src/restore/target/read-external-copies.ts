import { asRelightError } from "../../errors.ts";
import type { StreamSource } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { copiesIn, ignoreUnlessCancelled, type LiveCopy } from "../plan/live-copies.ts";

/** A stream in another account or domain that mirrors or sources streams of a restore. */
export interface ExternalCopy {
  /** The account's name, for the operator. */
  readonly accountName: string;
  readonly stream: string;
  /** The names of its origins among the restored streams. */
  readonly origins: readonly string[];
  /** Whether one of its sources, or its mirror, is such an origin. */
  isOrigin(source: StreamSource): boolean;
  /** Connects to its account. The caller closes the connection after the restore. */
  open(): Promise<JetStreamApi>;
  /** The session of that connection, if the run may use it for a safety backup of the copy. */
  openSession?(): Promise<Session>;
}

export interface ExternalCopies {
  readonly copies: readonly LiveCopy[];
  /** By origin: a warning for each copy whose position is unknown. */
  readonly warnings: ReadonlyMap<string, readonly string[]>;
}

const concurrency = 8;

/**
 * Reads how far each copy has got, so that its origin continues after that. A copy that cannot be reached does not stop
 * the restore, because its link may be down for days. Throws CANCELLED.
 */
export async function readExternalCopies(
  candidates: readonly ExternalCopy[],
  signal: AbortSignal | undefined,
): Promise<ExternalCopies> {
  const warnings = new Map<string, string[]>();
  const read = async (copy: ExternalCopy): Promise<readonly LiveCopy[]> => {
    try {
      const api = await copy.open();
      const info = await api.findStream(copy.stream);
      const home = { api, account: copy.accountName, session: await copy.openSession?.() };
      return info ? await copiesIn(home, info, copy.isOrigin, signal) : [];
    } catch (error) {
      ignoreUnlessCancelled(error);
      const warning = uncheckedCopyText(`${copy.accountName}/${copy.stream}`, asRelightError(error).message);
      for (const origin of copy.origins) warnings.set(origin, [...(warnings.get(origin) ?? []), warning]);
      return [];
    }
  };
  return { copies: (await Array.fromAsync(readAhead(candidates, concurrency, read))).flat(), warnings };
}

export const uncheckedCopyText = (copy: string, reason: string): string =>
  `cannot check ${copy}, which copies from a stream with this name: ${reason}. It may skip or duplicate messages`;
