import type { AccountNames } from "../jetstream/accounts/account-names.ts";
import { type EntryKind, entryText, type HistoryEntry } from "../maintenance/history/history-entries.ts";
import type { StreamName } from "../repository/daily/daily-record.ts";
import type { Actor, OperationResult } from "../repository/history/history-record.ts";
import type { AuditClient } from "../repository/snapshots/audit-event.ts";

export interface NamedStreamJson {
  readonly account: string;
  /** In operator mode, where `account` is a public key. */
  readonly account_name?: string | undefined;
  readonly stream: string;
}

export function namedStreamJson({ account, stream }: StreamName, names: AccountNames): NamedStreamJson {
  const name = names.nameOf(account);
  return { account, account_name: name === account ? undefined : name, stream };
}

/** One entry of the audit log. */
export interface EntryJson {
  readonly id: string;
  /** When it began. For an accident without an audit event: when a backup detected it. */
  readonly time: string;
  readonly kind: EntryKind;
  /** Only if the repository has several. */
  readonly site?: string | undefined;
  /** Null for an accident. `started`: it is running, or was killed. */
  readonly result: OperationResult | null;
  /** The code of the error that ended it. */
  readonly error?: string | undefined;
  readonly seconds?: number | undefined;
  /** Null for an accident, a verification, and a restore of a release up to 1.4.0. */
  readonly by: Actor | null;
  /** Where it happened. A copy has the entries of its source beside its own. */
  readonly repository?: { readonly id: string; readonly address: string } | undefined;
  /** The NATS client that caused an accident, if the server's audit event was recorded. */
  readonly client?: AuditClient | undefined;
  /** For people. It may change between releases. */
  readonly text: string;
  readonly streams: readonly (NamedStreamJson & { readonly text?: string | undefined })[];
  /** Those that were deleted, held or released. For a restore, its safety snapshots. */
  readonly snapshots: readonly string[];
}

export function entryJson(
  entry: HistoryEntry & { readonly site?: string | undefined },
  names: AccountNames,
): EntryJson {
  const {
    id,
    at,
    kind,
    site,
    result = null,
    error,
    durationMs,
    by = null,
    repository,
    client,
    streams,
    snapshots,
  } = entry;
  return {
    id,
    time: at,
    kind,
    site,
    result,
    error,
    seconds: durationMs === undefined ? undefined : durationMs / 1_000,
    by,
    repository,
    client,
    text: names.inText(entryText(entry)),
    streams: streams.map((change) => ({ ...namedStreamJson(change, names), text: change.text })),
    snapshots,
  };
}
