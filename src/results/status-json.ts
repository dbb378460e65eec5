import type { RaisedAlarm } from "../maintenance/overview/alarm.ts";
import type { StreamNote } from "../maintenance/overview/alarms.ts";
import type { ReplicaCheck } from "../maintenance/overview/replicas-report.ts";
import type { OverviewDocument, PageState, SessionDocument, StreamRow } from "../web/server/api.ts";
import type { HoldsJson } from "./holds-json.ts";

/** What the page's first view shows, and what the agent knows of replicas. */
export type Status = Omit<OverviewDocument, keyof SessionDocument> & { readonly replicas?: readonly ReplicaCheck[] };

export interface StatusJson extends HoldsJson {
  /** "late": something is due, and no loss is recorded. "wrong": something is lost, or more may be than was promised. */
  readonly state: PageState;
  /** By the clock of the repository's store; RFC 3339. */
  readonly at: string;
  readonly repository: string;
  /** The first words of the page, a sentence each. */
  readonly headline: readonly string[];
  /** Worst first. */
  readonly alarms: readonly (Pick<
    RaisedAlarm,
    "id" | "kind" | "code" | "audit" | "account" | "stream" | "text" | "since" | "incident"
  > & {
    readonly state: PageState;
    /** What to do. */
    readonly cure: string;
  })[];
  readonly streams: readonly (Pick<StreamRow, "account" | "stream" | "state" | "note" | "messages"> & {
    /** For people; only where `account` is a key. */
    readonly account_name?: string | undefined;
    /** The time of its last backup; RFC 3339. */
    readonly backed_up_at: string;
    /** The messages of so many seconds would be lost now. */
    readonly loss_seconds: number;
    /** When a drill last restored it; null: never. After a drill of an outdated backup, the time of that backup. */
    readonly proven_at: string | null;
    /** The time of the backup that this drill restored; RFC 3339. Absent if releases up to 1.4.0 did not record it. */
    readonly tested_backup_at?: string;
    /** The age of that backup when the drill began. */
    readonly tested_backup_age_seconds?: number;
    /** Set if that drill restored only its newest part, and read the rest. Its time to restore is then an estimate. */
    readonly proven_in_part?: true;
    /** Set if it would miss its `rto`, and has a tail: an estimate for `restore --tail`. */
    readonly tail_restore_seconds?: number;
  })[];
  /** Changes that `undo` lists, and that raise no alarm. Newest first. */
  readonly notes?: readonly StreamNote[] | undefined;
  /** The site that all this is about, if the repository has several, or a named one. Unless one was chosen, it is the worst. */
  readonly site?: string | undefined;
  /** The state of each site, if none was chosen. */
  readonly sites?: readonly { readonly site: string; readonly state: PageState }[] | undefined;
  /** Only with `verify_replicas`: what the agent has found in the replicas of each stream. */
  readonly replicas?: readonly {
    readonly account: string;
    readonly stream: string;
    /** When all of them were last read to their end, and were equal; null: never. */
    readonly verified_at: string | null;
    /** Why they could not be read at the last attempt; null: they could. */
    readonly not_checked: string | null;
    /** The servers whose replicas are damaged. */
    readonly damaged: readonly string[];
  }[];
  /** Only where the agent copies to further repositories. */
  readonly copies?: readonly {
    readonly name: string;
    readonly repository: string;
    readonly state: PageState;
    /** When the newest backup in it was made; RFC 3339; null: it has none. */
    readonly backed_up_at: string | null;
  }[];
  /** Only where the agents are shards. */
  readonly shards?: readonly {
    /** "2/4" */
    readonly shard: string;
    readonly state: PageState;
    readonly running: boolean;
    /** Where its agent runs, or ran last; null: none has. */
    readonly host: string | null;
    /** When its agent last had its lease; RFC 3339. */
    readonly seen_at: string | null;
    readonly streams: number;
  }[];
}

export function statusJson({
  state,
  at,
  repository,
  headline,
  alarms,
  streams,
  shards,
  copies,
  notes,
  replicas = [],
}: Status): StatusJson {
  return {
    state,
    at,
    repository,
    headline,
    ...(copies.length > 0 && {
      copies: copies.map(({ name, place, state, newestAt }) => ({
        name,
        repository: place,
        state,
        backed_up_at: newestAt,
      })),
    }),
    alarms: alarms.map(({ id, kind, code, audit, state, account, stream, text, cure, since, incident }) => {
      return { id, kind, code, audit, state, account, stream, text, cure, since, incident };
    }),
    streams: streams.map(
      ({
        account,
        accountName,
        stream,
        state,
        note,
        messages,
        safeUntil,
        lossMs,
        provenAt,
        testedBackup,
        isPartlyDrilled,
        tailMs,
      }) => ({
        account,
        ...(accountName !== undefined && { account_name: accountName }),
        stream,
        state,
        note,
        messages,
        backed_up_at: safeUntil,
        loss_seconds: lossMs / 1_000,
        proven_at: provenAt,
        ...(testedBackup && {
          tested_backup_at: testedBackup.at,
          tested_backup_age_seconds: testedBackup.ageMs / 1_000,
        }),
        ...(isPartlyDrilled && { proven_in_part: true }),
        ...(tailMs !== undefined && { tail_restore_seconds: tailMs / 1_000 }),
      }),
    ),
    ...(notes.length > 0 && { notes }),
    ...(replicas.length > 0 && {
      replicas: replicas.map(({ account, stream, verifiedAt = null, notChecked = null, damage }) => {
        return { account, stream, verified_at: verifiedAt, not_checked: notChecked, damaged: damage?.servers ?? [] };
      }),
    }),
    ...(shards.length > 0 && {
      shards: shards.map(({ shard, state, isRunning, host, seenAt, streams }) => {
        return { shard, state, running: isRunning, host, seen_at: seenAt, streams };
      }),
    }),
  };
}
