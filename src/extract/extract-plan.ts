import { RelightError } from "../errors.ts";
import type { ArchiveFacts } from "../formats/directory/archive-facts.ts";
import type { SubjectRule } from "../formats/subjects/subject-map.ts";
import { withCure } from "../hints/released-field.ts";
import type { StreamConfig } from "../jetstream/api-types.ts";
import type { ServerVersion } from "../jetstream/server-version.ts";
import type { Refusal } from "../restore/plan/restore-plan.ts";
import type { StoreUsers } from "./find-store-users.ts";

/** Options of the user. */
export interface ExtractPlanOptions {
  /** The account for the stream, or its public key in operator mode. Default: `$G`. */
  readonly account?: string | undefined;
  /** The name of the stream. Default: its name in the archive. */
  readonly name?: string | undefined;
  /** Version of the server that will use the store. Fields that it does not know are left out. */
  readonly version?: ServerVersion | undefined;
  /** Set `max_age` to "never", so that the server does not empty an old stream when it starts. */
  readonly liftMaxAge?: boolean | undefined;
  /** Last sequences of the streams that are extracted in the same run, for streams that copy from them. */
  readonly together?: ReadonlyMap<string, number>;
}

export interface ExtractSource {
  /** The configuration in the backup. */
  readonly config: StreamConfig;
  readonly facts: ArchiveFacts;
  /** Creation time (RFC 3339); undefined if neither the archive nor a manifest has it. */
  readonly created: string | undefined;
  /** Messages older than the `max_age` that the stream will have. */
  readonly expired: number;
  /** Now, in milliseconds since 1970. */
  readonly now: number;
}

/** The user of this process; undefined if the system has no user ids. */
export type Self = { readonly uid: number } | undefined;

/** A user and a group. */
export type Owner = { readonly uid: number; readonly gid: number } | undefined;

/** A stream that exists in the store. */
export interface StoreStream {
  readonly name: string;
  /** Undefined if its configuration cannot be read, as in an encrypted store. */
  readonly subjects: readonly string[] | undefined;
}

/** The current state of a store directory. */
export interface StoreState {
  /** Absolute, without symbolic links. */
  readonly directory: string;
  /**
   * `store`: it contains `jetstream/`. `empty`: it has no files. `inside`: it is the `jetstream` directory of a store.
   * `other`: it contains something else.
   */
  readonly kind: "store" | "empty" | "inside" | "other" | "missing";
  /** Relative path of the raft groups, if the store belongs to a server in a cluster. */
  readonly raft: string | undefined;
  /** Accounts with a directory in the store. */
  readonly accounts: readonly string[];
  /** Streams of the account that gets the new stream. */
  readonly streams: readonly StoreStream[];
  readonly encrypted: boolean;
  /** A stream has an `index.db`, so its server is 2.10 or newer. */
  readonly indexed: boolean;
  /** User and group that own the files; undefined if the system has no user ids. */
  readonly owner: Owner;
  readonly users: StoreUsers;
}

/** Everything that an extraction would do. */
export interface ExtractPlan {
  readonly action: "extract" | "refuse";
  readonly stream: string;
  readonly account: string;
  /** Directory for the stream's files. */
  readonly path: string;
  /** The store directory that contains it. */
  readonly directory: string;
  readonly format: "v1" | "v2";
  /** The configuration that the server will load. */
  readonly config: StreamConfig;
  /** RFC 3339. */
  readonly created: string;
  /** New owner of the files, if it differs from the user of this process. */
  readonly owner: Owner;
  /** Write an `index.db`, so that the server need not read every message when it starts. */
  readonly index: boolean;
  /** Store the last sequence of an empty stream as nats-server 2.9 does. */
  readonly emptyAs29: boolean;
  /** Changes to the subjects of the messages, if a bucket is renamed. */
  readonly subjectRules: readonly SubjectRule[];
  /** For `sources.db`: last sequences of the origins that are extracted in the same run. */
  readonly restoredOrigins: Readonly<Record<string, number>> | undefined;
  /** How the configuration differs from the backup's, and why. */
  readonly changes: readonly string[];
  readonly notes: readonly string[];
  readonly refusals: readonly Refusal[];
  readonly expected: {
    readonly messages: number;
    readonly firstSequence: number;
    readonly lastSequence: number;
    readonly streamLastSequence: number;
    readonly consumers: readonly string[];
  };
}

/** The error for a plan with refusals: STREAM_EXISTS if that is the only one, else RESTORE_REFUSED. Pure. */
export function extractRefusal({ stream, refusals }: Pick<ExtractPlan, "stream" | "refusals">): RelightError {
  const onlyExists = refusals.every(({ code }) => code === "exists");
  const reasons = refusals.map(({ text }) => text).join("; ");
  return new RelightError(
    onlyExists ? "STREAM_EXISTS" : "RESTORE_REFUSED",
    onlyExists ? reasons : `cannot extract "${stream}": ${reasons}`,
    {
      context: { stream, refusals: refusals.map(withCure) },
      hint: [...new Set(refusals.map(({ hint }) => hint))].join(" "),
    },
  );
}
