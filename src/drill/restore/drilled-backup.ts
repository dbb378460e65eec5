import { asRelightError, type RelightError } from "../../errors.ts";
import type { Outline } from "../../formats/compare-outlines.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import type { DrilledPart } from "../../maintenance/overview/restore-drill-report.ts";
import type { Repository } from "../../repository/repository.ts";
import { omittedMessagesText } from "../../restore/plan/prepare-restore.ts";
import type { StreamRestoreResult } from "../../restore/restore-streams.ts";
import type { BackupDescription, BackupSource } from "../../source/backup-source.ts";
import { type Context, throwIfCancelled } from "../../system/context.ts";
import { groupDigits } from "../../text/text.ts";
import { drillRoute, type MessageRoute, outlinerFor } from "./drill-route.ts";
import { MessageAges } from "./message-ages.ts";
import { MessageTally } from "./message-tally.ts";
import { partialDrill, partialNotes } from "./partial-drill.ts";
import type { PlannedStream } from "./planned-stream.ts";
import { type Rest, readRest } from "./read-rest.ts";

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
  /** Set if only its newest part was restored, and the rest was read without a fault. */
  readonly partial?: DrilledPart | undefined;
  /** What was found wrong before the comparison: by the restore of a site, or in the part that was only read. */
  readonly differences?: readonly string[] | undefined;
  /** What the restore says it changes. */
  readonly notes: readonly string[];
}

interface DrilledBackupOptions {
  /** Of the drill's servers. */
  readonly version: ServerVersion;
  readonly liftMaxAge: boolean;
  /** Default: 1. */
  readonly replicas?: number;
}

/** One stream on its way into a drill's server. Nothing in it expires, so that it can be compared later. */
export class DrilledBackup {
  readonly planned: PlannedStream;
  readonly #options: DrilledBackupOptions;
  readonly #route: MessageRoute;
  #outline: Outline | undefined;
  #ages: MessageAges | undefined;
  #tally: MessageTally | undefined;
  #rest: (Rest & { readonly ages: MessageAges | undefined }) | undefined;
  /** What the backup says of itself. */
  #warnings: readonly string[] = [];
  readonly #differences: string[] = [];

  constructor(planned: PlannedStream, options: DrilledBackupOptions) {
    this.planned = planned;
    this.#options = options;
    this.#route = drillRoute(planned.record, options.version);
  }

  /** The source for the restore. The first reading of all its messages is outlined. */
  wrap(source: BackupSource): BackupSource {
    return {
      stream: source.stream,
      location: source.location,
      describe: async () => {
        const backup = await source.describe();
        this.#warnings = backup.warnings;
        return forDrill(backup, this.#options.replicas ?? 1);
      },
      consumers: () => source.consumers(),
      close: () => source.close(),
      read: (take, options) => (this.#outline ? source.read(take, options) : this.#read(source, take, options)),
    };
  }

  /** Verifies the messages that are not restored. A failure is a difference. Throws CANCELLED. */
  async readRest(context: Context, repository: Repository): Promise<Rest | undefined> {
    const ages = this.#newAges();
    try {
      this.#rest = { ...(await readRest(context, repository, this.planned, (batch) => ages?.messages(batch))), ages };
    } catch (error) {
      throwIfCancelled(context);
      const part = `the messages before sequence ${groupDigits(this.planned.firstSequence ?? 1)}`;
      this.#differences.push(`failed to read ${part} from the backup: ${asRelightError(error).message}`);
    }
    return this.#rest;
  }

  /** Takes the result of a dry run for the whole stream: a restore may refuse that, and accept its part. */
  plannedWhole(result: StreamRestoreResult): void {
    if ("error" in result) this.#differences.push(`a full restore of the stream would fail: ${result.error.message}`);
  }

  #newAges(): MessageAges | undefined {
    // Messages that are published again get a new time.
    if (this.#options.liftMaxAge || this.#route === "by-message") return undefined;
    return new MessageAges(this.planned.record.config);
  }

  async *#read(
    source: BackupSource,
    ...[take, options]: Parameters<BackupSource["read"]>
  ): ReturnType<BackupSource["read"]> {
    const outliner = outlinerFor(this.#route);
    const ages = this.#newAges();
    const tally = this.#rest && new MessageTally(this.planned.record.config);
    const end = yield* source.read((messages) => {
      ages?.messages(messages);
      tally?.messages(messages);
      outliner.messages(messages);
      take(messages);
    }, options);
    [this.#outline, this.#ages, this.#tally] = [outliner.finish(), ages, tally];
    return end;
  }

  /** `result`: the restore's, or why there was none. */
  restored(result: StreamRestoreResult | { readonly error: unknown }, seconds: number): RestoredStream {
    const rest = this.#rest;
    const notes = this.#ages?.notes(rest?.ages) ?? [];
    const outline = this.#outline ?? outlinerFor(this.#route).finish();
    const about = {
      planned: this.planned,
      route: this.#route,
      notes,
      outline,
      seconds,
      differences: this.#differences,
    };
    if ("error" in result || result.status !== "restored") {
      return {
        ...about,
        mayDrop: 0,
        error: asRelightError("error" in result ? result.error : "the stream was skipped"),
      };
    }
    const { messages, atLeast } = result.plan.expected;
    const partial = rest && this.#tally && partialDrill(this.#tally.total, rest.read, seconds);
    const ofRest = partial ? [...partialNotes(partial), ...rest.warnings] : [];
    return { ...about, partial, notes: [...ofRest, ...notes, ...this.#notesOf(result)], mayDrop: messages - atLeast };
  }

  #notesOf({ plan, done }: StreamRestoreResult & { readonly status: "restored" }): readonly string[] {
    const told = this.#route ? [...plan.warnings, ...done.outcome.notes] : done.doubts;
    const left = this.#rest?.read.messages ?? 0;
    const ofCut = omittedMessagesText(left, left + plan.expected.messages);
    const changes = plan.changes.flatMap((change) => (change === ofCut ? [] : `changed for the drill: ${change}`));
    if (this.planned.firstSequence === undefined) return [...changes, ...told];
    // The drill describes its cut itself. Objects that the cut has divided are whole in the backup.
    const isOfPart = (text: string): boolean => done.doubts.includes(text) && !this.#warnings.includes(text);
    return [...changes, ...told.filter((text) => !isOfPart(text))];
  }
}

/** Removes the lifetimes of messages, and what needs the real servers. The restore lifts the lifetimes of consumers. */
function forDrill(backup: BackupDescription, replicas: number): BackupDescription {
  const { allow_msg_ttl: _ttl, subject_delete_marker_ttl: _marker, placement: _placement, ...config } = backup.config;
  return { ...backup, config: { ...config, max_age: 0, num_replicas: replicas } };
}
