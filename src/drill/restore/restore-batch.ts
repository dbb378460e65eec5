import { asRelightError, type RelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { Outline } from "../../formats/compare-outlines.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { checkAges } from "../../restore/plan/plan-checks.ts";
import { expiredBefore } from "../../restore/plan/prepare-restore.ts";
import { restoreStreams, type StreamRestoreResult } from "../../restore/restore-streams.ts";
import type { BackupDescription, BackupSource } from "../../source/backup-source.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { countText } from "../../text.ts";
import { drillRoute, type MessageRoute, outlinerFor } from "./drill-route.ts";
import type { PlannedStream } from "./plan-drill.ts";

/** What became of a stream. */
export interface RestoredStream {
  readonly planned: PlannedStream;
  /** What the repository has of it. */
  readonly outline: Outline;
  readonly seconds: number;
  /** Why it was not restored. */
  readonly error?: RelightError | undefined;
  /** Messages that the server may have dropped, as every consumer has acknowledged them. */
  readonly mayDrop: number;
  readonly route: MessageRoute;
  /** What a real restore would refuse or lose, although the drill's copy has it. */
  readonly differences: readonly string[];
  /** What the restore says it changes. */
  readonly notes: readonly string[];
}

export interface RestoreBatchOptions {
  /** Shared by all batches of an account: see `restoreStreams`. */
  readonly restored: Map<string, number>;
  readonly liftMaxAge: boolean;
  readonly tool: string;
  readonly signal: AbortSignal;
  readonly onRestored: (stream: RestoredStream) => void;
}

/**
 * Restores streams into an empty account, by the route of a real restore. Nothing in them expires, so that they can be
 * compared later. Throws CANCELLED.
 */
export async function restoreBatch(
  repository: Repository,
  session: Session,
  batch: readonly PlannedStream[],
  { restored, liftMaxAge, tool, signal, onRestored }: RestoreBatchOptions,
): Promise<void> {
  const findings = new Map<string, () => Omit<RestoredStream, "error" | "seconds" | "mayDrop">>();
  const sources = batch.map((planned): BackupSource => {
    const route = drillRoute(planned.record, session.api.serverVersion);
    const source = new RepositorySource(repository, planned.state);
    let outline: Outline | undefined;
    let ages: MessageAges | undefined;
    findings.set(source.stream, () => {
      const { differences = [], notes = [] } = ages?.findings() ?? {};
      return { planned, route, differences, notes, outline: outline ?? outlinerFor(route, repository.hash).finish() };
    });
    return {
      ...{ stream: source.stream, location: source.location },
      describe: async () => forDrill(await source.describe()),
      consumers: () => source.consumers(),
      close: () => source.close(),
      async *read(take, options) {
        if (outline) return yield* source.read(take, options);
        const outliner = outlinerFor(route, repository.hash);
        // Messages that are published again get a new time.
        ages = liftMaxAge || route === "by-message" ? undefined : new MessageAges(planned.record.config);
        const end = yield* source.read((messages) => {
          ages?.messages(messages);
          outliner.messages(messages);
          take(messages);
        }, options);
        outline = outliner.finish();
        return end;
      },
    };
  });
  let since = performance.now();
  // One at a time, so that each stream has a time of its own.
  await restoreStreams(session, {
    ...{ sources, restored, tool, signal, parallel: 1, ifExists: "fail", liftInactiveThreshold: true },
    onResult: (result) => {
      const about = findings.get(result.stream)?.();
      const seconds = (performance.now() - since) / 1_000;
      since = performance.now();
      if (about === undefined) return;
      if (result.status !== "restored") {
        onRestored({
          ...about,
          seconds,
          mayDrop: 0,
          error: asRelightError("error" in result ? result.error : "it was passed over"),
        });
        return;
      }
      const { messages, atLeast } = result.plan.expected;
      const notes = [...about.notes, ...notesOf(result, about.route)];
      onRestored({ ...about, notes, seconds, mayDrop: messages - atLeast });
    },
  });
  signal.throwIfAborted();
}

function notesOf({ plan, done }: StreamRestoreResult & { readonly status: "restored" }, route: MessageRoute): string[] {
  const told = route ? [...plan.warnings, ...done.outcome.notes] : done.doubts;
  return [...plan.changes.map((change) => `in the drill, ${change}`), ...told];
}

/** Removes the lifetimes of messages, and what needs a cluster. `restoreStreams` lifts the lifetimes of consumers. */
function forDrill(backup: BackupDescription): BackupDescription {
  const { allow_msg_ttl: _ttl, subject_delete_marker_ttl: _marker, placement: _placement, ...config } = backup.config;
  return { ...backup, config: { ...config, max_age: 0, num_replicas: 1 } };
}

/** The oldest messages of a stream in steady use expire between any backup and its drill. */
const usualShare = 0.1;

/**
 * Finds what `max_age` would do to a restore now. The drill's own copy has no `max_age`, because it is compared only
 * later.
 */
export class MessageAges {
  readonly #config: StreamConfig;
  /** A restore also counts messages that expire while it runs. */
  readonly #soon: bigint;
  readonly #now: bigint;
  readonly #count = { all: 0, soon: 0, now: 0 };

  constructor(config: StreamConfig) {
    this.#config = config;
    this.#soon = expiredBefore({ backup: { config }, options: { ifExists: "fail" } }) ?? 0n;
    this.#now = BigInt(Date.now()) * 1_000_000n - BigInt(config.max_age ?? 0);
  }

  messages({ rows, count }: EntryBatch): void {
    this.#count.all += count;
    for (let row = 0; row < count && (rows.timestamp[row] as bigint) < this.#soon; row++) {
      this.#count.soon++;
      if ((rows.timestamp[row] as bigint) < this.#now) this.#count.now++;
    }
  }

  /** What a restore would refuse or lose. Only `differences` make a drill fail. */
  findings(): { readonly differences: readonly string[]; readonly notes: readonly string[] } {
    const { all, soon, now } = this.#count;
    const hint = "--lift-max-age keeps them, in a restore and in a drill";
    const [refusal] = checkAges(soon, all, this.#config, "at once").refusals;
    if (refusal) {
      return { differences: [`a restore refuses it, because ${refusal.text}; ${hint}`], notes: [] };
    }
    const text = `a restore loses ${now} of its ${countText(all, "message")}, which are older than max_age; ${hint}`;
    const told = now === 0 ? [] : [text];
    return now < usualShare * all ? { differences: [], notes: told } : { differences: told, notes: [] };
  }
}
