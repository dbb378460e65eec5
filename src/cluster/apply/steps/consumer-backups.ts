import { ignoring, RelightError } from "../../../errors.ts";
import { accountName } from "../../../jetstream/accounts/account-name.ts";
import type { Repository } from "../../../repository/repository.ts";
import type { StreamEntry } from "../../../repository/snapshots/snapshot.ts";
import type { FormerConsumer } from "../../../repository/snapshots/stream-record.ts";
import { selectBackups } from "../../../restore/choose/choose-backups.ts";
import { chooseConsumer } from "../../../restore/choose/choose-consumer.ts";
import { Accidents } from "../../../restore/choose/find-accidents.ts";
import { watchOf } from "../../../restore/job/await-workers.ts";
import { deliveryLines, goneLine, moveText } from "../../../restore/merge/report/move-lines.ts";
import type { ConsumerUndo } from "../../../restore/plan/choices.ts";
import { warningsOf } from "../../../restore/plan/remarks.ts";
import { restoreFromRepository } from "../../../restore/restore-from-repository.ts";
import type { StreamState } from "../../../source/choose-state.ts";
import { warningMark } from "../recovery-request.ts";
import { faultChecks, remarkEvidence, stepEvents } from "./describe-restore.ts";
import { accountOf, type CarriedOut, type StepContext, stepStreamKey, streamOf } from "./step-context.ts";

/** Reads and restores the consumer positions of a step's stream, with the code behind `relight undo --consumer`. */
export class ConsumerBackups {
  readonly #context: StepContext;
  readonly #repository: Repository;

  constructor(context: StepContext, repository: Repository) {
    this.#context = context;
    this.#repository = repository;
  }

  async findLastBackup(): Promise<StreamEntry> {
    const account = await accountName(accountOf(this.#context).api);
    const streams = [streamOf(this.#context)];
    const { states } = await selectBackups(this.#repository, { purpose: "undo", snapshot: "latest", streams, account });
    return (states[0] as StreamState).entry;
  }

  /** The consumer's position at a time, or by default before its losses. Undefined if no backup has the consumer. */
  async findUndo(entry: StreamEntry, name: string, at?: Date): Promise<ConsumerUndo | undefined> {
    const choice = await chooseConsumer(this.#repository, accountOf(this.#context), entry, { name, at }).catch(
      ignoring("CONSUMER_NOT_FOUND"),
    );
    return choice?.undo;
  }

  /** The lost positions that the repository shows now. */
  async readLostPositions(): Promise<readonly FormerConsumer[]> {
    const accidents = await Accidents.open(this.#repository, accountOf(this.#context));
    const { former } = await accidents.ofConsumers(await this.findLastBackup());
    return former;
  }

  async runUndo(undo: ConsumerUndo): Promise<CarriedOut> {
    const context = this.#context;
    const key = stepStreamKey(context);
    const events = stepEvents(context, "the stream rejects publishes until it is rebuilt");
    const { results } = await restoreFromRepository(events, accountOf(context), this.#repository, {
      backups: { purpose: "undo", snapshot: "latest", streams: [streamOf(context)], consumer: undo.name },
      options: {
        choices: { consumer: undo, ifExists: "merge", safetyDirectory: context.choices?.safetyDirectory },
        shared: { log: context.restoreLog },
        tool: context.tool,
        agree: async (plans) => {
          for (const warning of plans.flatMap(warningsOf)) context.warn?.(warning);
          return true;
        },
      },
      defersWorkers: true,
    });
    const [result] = results;
    if (result?.status === "failed" || result?.status === "refused") throw result.error;
    if (result?.status === "skipped") return { evidence: [`the consumer positions of ${key} are already correct`] };
    if (result?.status !== "restored")
      throw new RelightError("RESTORE_FAILED", `failed to restore the consumers of ${key}`);
    if (watchOf(result)) context.watched?.push({ ...result, stream: key });
    const moves = (result.plan.merge?.moved?.moves ?? []).map((move) => {
      const lines = [`${moveText(move, true)}.`, ...deliveryLines({ ...move, kept: undefined })];
      return warningMark + [...lines, ...(move.gone > 0 ? [goneLine(move)] : [])].join(" ");
    });
    return {
      evidence: [...moves, ...remarkEvidence(result.plan, result.done.outcome)],
      checks: faultChecks(key, result),
    };
  }
}
