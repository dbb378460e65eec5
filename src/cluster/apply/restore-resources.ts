import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { awaitWorkers, watchOf } from "../../restore/job/await-workers.ts";
import { RestoreLog } from "../../restore/job/restore-log.ts";
import type { StreamRestoreResult } from "../../restore/job/restore-result.ts";
import { RepositoryJournal } from "../../restore/journal/repository-journal.ts";
import type { SwapJournal } from "../../restore/journal/swap-journal.ts";
import { awaitWatches, type WatchedStream } from "../../restore/plan/await-watches.ts";
import type { StreamRestoreEvent } from "../../restore/plan/restore-plan.ts";
import type { ManualCheck } from "../state/ledger.ts";
import type { StepExecution } from "./perform-step.ts";
import type { RecoveryOptions, RecoveryRequest } from "./recovery-request.ts";
import { faultChecks } from "./steps/describe-restore.ts";

type StepResources = Pick<
  StepExecution,
  "restored" | "restoredIn" | "watched" | "scaledUp" | "restoreLog" | "snapshots"
>;

/** The state that all restores of one recovery share. Each account's part is created on first use. */
export class RestoreResources {
  readonly #repository: Repository | undefined;
  readonly #tool: string;
  readonly #options: RecoveryOptions;
  /** By account and stream name: the last sequence in the backup of each restored stream. */
  readonly #restored = new Map<string, Map<string, number>>();
  readonly #restoreLogs = new Map<Session, RestoreLog>();
  readonly #journals = new Map<Session, Promise<SwapJournal>>();
  /** Restores whose workers, the clients of the stream's consumers, have yet to reconnect. */
  readonly #watched: StreamRestoreResult[] = [];
  readonly #scaledUp: WatchedStream[] = [];

  constructor({ repository, tool }: Pick<RecoveryRequest, "repository" | "tool">, options: RecoveryOptions) {
    this.#repository = repository;
    this.#tool = tool;
    this.#options = options;
  }

  forAccount(account: string, session: Session | undefined): StepResources {
    const restored = this.#restored.get(account) ?? new Map<string, number>();
    this.#restored.set(account, restored);
    return {
      restored,
      restoredIn: (otherAccount) => this.#restored.get(otherAccount),
      watched: this.#watched,
      scaledUp: this.#scaledUp,
      restoreLog: session && this.#restoreLogOf(session),
      snapshots: session && this.#snapshotsOf(session),
    };
  }

  /** Waits once for the workers and replicas of all restored streams, so that no step has to. Returns checks for faults. */
  async awaitWorkers(): Promise<readonly ManualCheck[]> {
    const restores = this.#watched.splice(0);
    const scaledUp = this.#scaledUp.splice(0);
    if (restores.length + scaledUp.length === 0) return [];
    await this.closeLogs();
    const notify = (stream: string, text: string): void =>
      this.#options.onEvent?.({ kind: "notice", text: `${stream}: ${text}` });
    const onEvent = (event: StreamRestoreEvent): void => {
      if (event.kind === "notice") notify(event.stream, event.text);
    };
    const context = { signal: this.#options.signal, onEvent };
    const [results, replicas] = await Promise.all([awaitWorkers(context, restores), awaitWatches(context, scaledUp)]);
    for (const restore of restores) {
      const findings = await watchOf(restore)?.findings;
      for (const note of findings?.notes ?? []) notify(restore.stream, note);
    }
    const replicaChecks = scaledUp.flatMap(({ stream }, at) =>
      (replicas[at]?.faults ?? []).map(({ text, hint }, index) => ({
        step: `ask:replicas-${index + 1}:${stream}`,
        text: `${stream}: ${text}`,
        hint,
      })),
    );
    return [...results.flatMap((result) => faultChecks(result.stream, result)), ...replicaChecks];
  }

  /** Finishes recording the restores in the repository. Idempotent. */
  async closeLogs(): Promise<void> {
    for (const log of this.#restoreLogs.values()) await log[Symbol.asyncDispose]();
    this.#restoreLogs.clear();
  }

  #restoreLogOf(session: Session): RestoreLog {
    const onUnrecorded = (text: string): void => this.#options.onEvent?.({ kind: "warning", text });
    const log =
      this.#restoreLogs.get(session) ??
      new RestoreLog(session, {
        repository: this.#repository,
        tool: this.#tool,
        signal: this.#options.signal,
        onUnrecorded,
      });
    this.#restoreLogs.set(session, log);
    return log;
  }

  #snapshotsOf(session: Session): StepResources["snapshots"] {
    const repository = this.#repository;
    // A repository that was opened at an earlier point in time is read-only.
    if (!repository || repository.store.asOf) return undefined;
    return async () => ({ repository, journal: await this.#journalOf(session, repository) });
  }

  /** Cached, because opening a journal reads the record of every restore. A failure is not cached. */
  #journalOf(session: Session, repository: Repository): Promise<SwapJournal> {
    const journal = this.#journals.get(session) ?? RepositoryJournal.open(repository, session);
    this.#journals.set(session, journal);
    journal.catch(() => this.#journals.delete(session));
    return journal;
  }
}
