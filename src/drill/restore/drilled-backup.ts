import { asRelightError, type RelightError } from "../../errors.ts";
import type { Outline } from "../../formats/compare-outlines.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import type { StreamRestoreResult } from "../../restore/restore-streams.ts";
import type { BackupDescription, BackupSource } from "../../source/backup-source.ts";
import { drillRoute, type MessageRoute, outlinerFor } from "./drill-route.ts";
import { MessageAges } from "./message-ages.ts";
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
  /** What the restore of a site has found wrong with it. */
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
      describe: async () => forDrill(await source.describe(), this.#options.replicas ?? 1),
      consumers: () => source.consumers(),
      close: () => source.close(),
      read: (take, options) => (this.#outline ? source.read(take, options) : this.#read(source, take, options)),
    };
  }

  async *#read(
    source: BackupSource,
    ...[take, options]: Parameters<BackupSource["read"]>
  ): ReturnType<BackupSource["read"]> {
    const { liftMaxAge } = this.#options;
    const outliner = outlinerFor(this.#route);
    // Messages that are published again get a new time.
    const ages = liftMaxAge || this.#route === "by-message" ? undefined : new MessageAges(this.planned.record.config);
    const end = yield* source.read((messages) => {
      ages?.messages(messages);
      outliner.messages(messages);
      take(messages);
    }, options);
    [this.#outline, this.#ages] = [outliner.finish(), ages];
    return end;
  }

  /** `result`: the restore's, or why there was none. */
  restored(result: StreamRestoreResult | { readonly error: unknown }, seconds: number): RestoredStream {
    const notes = this.#ages?.notes() ?? [];
    const outline = this.#outline ?? outlinerFor(this.#route).finish();
    const about = { planned: this.planned, route: this.#route, notes, outline, seconds };
    if ("error" in result || result.status !== "restored") {
      return { ...about, mayDrop: 0, error: asRelightError("error" in result ? result.error : "it was skipped") };
    }
    const { messages, atLeast } = result.plan.expected;
    return { ...about, notes: [...notes, ...notesOf(result, this.#route)], mayDrop: messages - atLeast };
  }
}

function notesOf({ plan, done }: StreamRestoreResult & { readonly status: "restored" }, route: MessageRoute): string[] {
  const told = route ? [...plan.warnings, ...done.outcome.notes] : done.doubts;
  return [...plan.changes.map((change) => `in the drill, ${change}`), ...told];
}

/** Removes the lifetimes of messages, and what needs the real servers. The restore lifts the lifetimes of consumers. */
function forDrill(backup: BackupDescription, replicas: number): BackupDescription {
  const { allow_msg_ttl: _ttl, subject_delete_marker_ttl: _marker, placement: _placement, ...config } = backup.config;
  return { ...backup, config: { ...config, max_age: 0, num_replicas: replicas } };
}
