import { openArchive } from "../archive/open-archive.ts";
import { noConfiguration, proveArchive, withUnarchived } from "../archive/prove-archive.ts";
import type { StoredStream } from "../archive/read-backup.ts";
import { DirectorySource } from "../source/directory-source.ts";
import { clockOf, type EventContext } from "../system/context.ts";
import { executeExtract } from "./execute-extract.ts";
import { accountFault, globalAccount } from "./extract-checks.ts";
import { type ExtractPlan, type ExtractPlanOptions, type ExtractSource, extractRefusal } from "./extract-plan.ts";
import { observeStore, type StreamCache } from "./observe-store.ts";
import { planExtract } from "./plan-extract.ts";

/** Progress of an extraction. */
export interface ExtractEvent {
  readonly kind: "checking" | "writing";
  readonly stream: string;
  /** Of the archive. */
  readonly bytes: number;
  readonly totalBytes: number;
}

export interface ExtractOptions extends EventContext<ExtractEvent>, ExtractPlanOptions {
  /** `store_dir` of a standalone nats-server that is stopped. */
  readonly storeDirectory: string;
  readonly dryRun?: boolean | undefined;
  /** Shared by the extractions of one run. */
  readonly streamCache?: StreamCache | undefined;
  /** Notes about the source, for the report. */
  readonly notes?: readonly string[] | undefined;
}

/** The result of an extraction. */
export interface ExtractReport {
  /** `planned`: a dry run, which changes nothing. */
  readonly status: "extracted" | "planned";
  readonly stream: string;
  readonly account: string;
  readonly path: string;
  readonly format: "v1" | "v2";
  readonly messages: number;
  /** 0 without messages. */
  readonly firstSequence: number;
  readonly lastSequence: number;
  /** The last sequence of the stream, which can be after its last message. */
  readonly streamLastSequence: number;
  readonly consumers: readonly string[];
  /** Size of the written files. Absent for a dry run. */
  readonly bytes?: number | undefined;
  /** How the configuration differs from the backup's, and why. */
  readonly changes: readonly string[];
  readonly notes: readonly string[];
}

/**
 * Puts one stream of a backup into the store directory of a stopped standalone nats-server, which loads the stream when
 * it starts. The archive is verified before anything is changed, and the stream's directory appears complete or not at
 * all.
 *
 * Throws RESTORE_REFUSED, whose context has each reason and its hint, STREAM_EXISTS, ARCHIVE_DAMAGED, BACKUP_INVALID,
 * RESTORE_MISMATCH, FILE_SYSTEM, and the signal's reason.
 */
export async function extractArchive(given: StoredStream, options: ExtractOptions): Promise<ExtractReport> {
  const { signal, onEvent, notes: told = [] } = options;
  await using opened = await openArchive(given);
  const { stored } = opened;
  const account = options.account ?? globalAccount;
  // The plan refuses an unsafe account name, so do not read that path.
  const store = await observeStore(
    options.storeDirectory,
    accountFault(account) ? globalAccount : account,
    options.streamCache,
  );
  const { facts, expired, config } = await proven(stored, options);
  const created = facts.inside?.created ?? stored.manifest?.created ?? stored.created;
  const self = process.getuid ? { uid: process.getuid() } : undefined;
  const plan = planExtract({ config, facts, created, expired, now: clockOf(options).now() }, store, options, self);
  if (plan.action === "refuse") throw extractRefusal(plan);
  if (options.dryRun) return report(plan, told, undefined);
  const bytes = await executeExtract(plan, {
    source: new DirectorySource(stored),
    version: options.version,
    signal,
    onProgress: (done) =>
      onEvent?.({ kind: "writing", stream: plan.stream, bytes: done, totalBytes: stored.archiveBytes }),
  });
  return report(plan, told, bytes);
}

type Proven = Pick<ExtractSource, "facts" | "expired" | "config">;

/** Verifies the archive, and counts expired messages. More may expire until the server starts. */
async function proven(stored: StoredStream, { liftMaxAge, signal, clock, onEvent }: ExtractOptions): Promise<Proven> {
  const maxAge = liftMaxAge ? 0 : Number(stored.config?.max_age ?? 0);
  const found = await proveArchive(stored, {
    expiredBefore: maxAge > 0 ? BigInt(clockOf({ clock }).now()) * 1_000_000n - BigInt(maxAge) : undefined,
    signal,
    onEvent: (event) => {
      if (event.kind === "checking") onEvent?.(event);
    },
  });
  // A configuration inside the archive was read when the archive was opened.
  if (!stored.config) throw noConfiguration(stored);
  return { ...found, facts: withUnarchived(found.facts, stored.manifest), config: stored.config };
}

function report(plan: ExtractPlan, told: readonly string[], bytes: number | undefined): ExtractReport {
  const { stream, account, path, format, expected, changes, notes } = plan;
  return {
    status: bytes === undefined ? "planned" : "extracted",
    stream,
    account,
    path,
    format,
    ...expected,
    ...(bytes === undefined ? {} : { bytes }),
    changes,
    notes: [...told, ...notes],
  };
}
