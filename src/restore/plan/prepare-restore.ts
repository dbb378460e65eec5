import { noConfiguration, type ProvenArchive, proveArchive } from "../../archive/prove-archive.ts";
import type { StoredStream } from "../../archive/read-backup.ts";
import { unarchivedConsumers, withUnarchived } from "../../archive/unarchived-consumers.ts";
import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import type { EditReport } from "../../formats/edit/archive-edit.ts";
import { withFields } from "../../jetstream/adapt-consumer.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { consumersAhead, withoutConsumersAhead } from "./consumers-ahead.ts";
import { countAcknowledged } from "./count-acknowledged.ts";
import type { EarlyTransfer } from "./early-transfer.ts";
import type { RunningProof } from "./end-gate.ts";
import { findUnpublishable } from "./find-unpublishable.ts";
import { foreseeFacts } from "./foresee-facts.ts";
import type { ForeseenRestore } from "./foreseen-restore.ts";
import { setsMaxBytesLast } from "./max-bytes-last.ts";
import { planRestore } from "./plan-restore.ts";
import type { StreamRestoreEvent } from "./restore-events.ts";
import type { RestorePlan, RestoreSource, RestoreTarget, RestoreWishes } from "./restore-plan.ts";

/** A planned restore whose archive is verified. Nothing has been changed yet. */
export interface PreparedRestore extends ForeseenRestore {
  /** The transfer that {@link PrepareOptions.begin} started. */
  readonly early?: EarlyTransfer | undefined;
  /** See {@link setsMaxBytesLast}. */
  readonly isMaxBytesLast?: boolean | undefined;
}

export interface PrepareOptions {
  /** Starts a transfer while the archive is being verified. The caller has to close it. */
  readonly begin?: ((foreseen: ForeseenRestore, proof: RunningProof) => EarlyTransfer | undefined) | undefined;
  readonly wishes: RestoreWishes;
  /** How the archive already differs from the backup, as sentences. */
  readonly changes?: readonly string[];
  /** Consumers that are already set back in the archive. */
  readonly setBack?: EditReport["setBack"] | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onEvent?: ((event: StreamRestoreEvent) => void) | undefined;
}

/** Messages get older during the restore. */
const ageMarginNs = 60_000_000_000n;

/** Messages that are older, in ns since 1970, would be removed by the server. Undefined: none. */
export function expiredBefore(config: StreamConfig | undefined, wishes: RestoreWishes): bigint | undefined {
  const maxAge = wishes.liftMaxAge ? 0 : Number(config?.max_age ?? 0);
  return maxAge > 0 ? BigInt(Date.now()) * 1_000_000n + ageMarginNs - BigInt(maxAge) : undefined;
}

/** The facts of the archive as it is sent, with the changed consumers. */
function asSent(facts: ArchiveFacts, { consumerEdit }: RestorePlan, setBack: EditReport["setBack"] = []): ArchiveFacts {
  const within = withoutConsumersAhead(facts);
  const from = new Map(setBack.map((one) => [one.name, one.from]));
  for (const { name, state } of consumersAhead(facts)) if (state) from.set(name, state.delivered.stream_seq);
  const consumers = within.consumers.map((consumer) => ({
    ...consumer,
    ...(from.has(consumer.name) ? { setBackFrom: from.get(consumer.name) } : {}),
    config: withFields(consumer.config, consumerEdit.change.find(({ name }) => name === consumer.name)?.fields ?? {}),
  }));
  return { ...within, consumers };
}

/** Verifies the archive and makes the plan. Throws ARCHIVE_DAMAGED, BACKUP_INVALID, CANCELLED. */
export async function prepareRestore(
  stored: StoredStream,
  target: RestoreTarget,
  options: PrepareOptions,
): Promise<PreparedRestore> {
  const { wishes } = options;
  type Scanned = Pick<RestoreSource, "acknowledged" | "unpublishable">;
  const planFor = (config: StreamConfig, { facts, expired }: ProvenArchive, scanned?: Scanned): RestorePlan =>
    planRestore(
      {
        config,
        facts: withUnarchived(facts, stored.manifest),
        unarchived: unarchivedConsumers(stored.manifest).map(({ name }) => name),
        expired,
        now: Date.now(),
        ...scanned,
        serverVersion: stored.manifest?.server?.version,
      },
      target,
      wishes,
    );
  const foreseen = options.begin && stored.config && foreseeFacts(stored);
  let early: EarlyTransfer | undefined;
  const proven = await proveArchive(stored, {
    expiredBefore: expiredBefore(wishes.config ?? stored.config, wishes),
    signal: options.signal,
    onEvent: options.onEvent,
    onStart: (proof) => {
      if (!stored.config || !foreseen) return;
      const plan = planFor(stored.config, { facts: foreseen, expired: 0 });
      early = options.begin?.({ stored, config: stored.config, facts: foreseen, plan }, proof);
    },
  });
  // A configuration inside the archive was read when the archive was opened.
  const { config } = stored;
  if (!config) throw noConfiguration(stored);
  const first = planFor(config, proven);
  const refused = first.action === "refuse" || first.action === "skip";
  const planned = refused
    ? first
    : planFor(config, proven, {
        acknowledged: await countAcknowledged(stored, first, options.signal),
        unpublishable: await findUnpublishable(stored, first, target),
      });
  const plan = { ...planned, changes: [...(options.changes ?? []), ...planned.changes] };
  options.onEvent?.({ kind: "planned", plan });
  const isMaxBytesLast = plan.action === "replace" && setsMaxBytesLast(plan, proven.facts, target);
  return {
    stored,
    config,
    facts: asSent(withUnarchived(proven.facts, stored.manifest), plan, options.setBack),
    plan,
    early,
    isMaxBytesLast,
  };
}
