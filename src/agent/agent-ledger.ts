import { findLedgerPath } from "../cluster/ledger/find-ledger-path.ts";
import { mergeLedgerFile, readLedgerFile } from "../cluster/ledger/ledger-file.ts";
import { shareLedger, takeOverFromRepository } from "../cluster/ledger/open-ledger.ts";
import { readChanges, withChanges } from "../cluster/ledger/take-over-changes.ts";
import type { ClusterState } from "../cluster/state/cluster-state.ts";
import { emptyLedger, type Ledger, streamKey } from "../cluster/state/ledger.ts";
import { mergeLedger } from "../cluster/state/merge-ledger.ts";
import { asRelightError } from "../errors.ts";
import { endsWithin } from "../system/ends-within.ts";
import type { JobContext } from "./job-context.ts";

/** How often the repository gets what is remembered of the cluster. */
const shareEveryMs = 5 * 60_000;
/** A probe waits no longer for the repository, whose store may be down too. */
const repositoryMs = 10_000;

const lossesOf = ({ streams }: Ledger): readonly string[] =>
  streams.filter(({ loss }) => loss?.isCertain).map(({ account, name }) => streamKey(account, name));

type LedgerContext = Pick<JobContext, "repository" | "report" | "signal" | "clock">;

/**
 * The ledger that the commands on this host use too, kept in step with the repository. No method throws: while the file
 * cannot be used, the ledger is kept in memory.
 */
export class AgentLedger {
  readonly #context: LedgerContext;
  readonly #cluster: string;
  #last = emptyLedger;
  #isInFile = true;
  /** The exchange with the repository that is under way. */
  #exchange: Promise<void> | undefined;
  /** When the repository got the ledger last, and the open losses in it. Undefined: not yet. */
  #shared: { readonly at: number; readonly losses: string } | undefined;
  #hasTakenOver = false;
  /** The last trouble with the file and with the repository. Each is reported once. */
  readonly #troubles = new Map<"file" | "repository", string>();

  constructor(cluster: string, context: LedgerContext) {
    this.#cluster = cluster;
    this.#context = context;
  }

  /** Before a probe. Another host may have watched until now, or have ended a loss. */
  async read(): Promise<Ledger> {
    const cluster = this.#cluster;
    const { repository } = this.#context;
    const hasLoss = this.#last.streams.some(({ loss }) => loss);
    if (!this.#isInFile) {
      if (hasLoss) {
        await this.#withRepository(async () => {
          const changes = await readChanges(repository);
          this.#last = withChanges(this.#last, changes);
        });
      }
      return this.#last;
    }
    if (hasLoss || !this.#hasTakenOver) {
      await this.#withRepository(async () => {
        await takeOverFromRepository(repository, cluster, await findLedgerPath(cluster));
        this.#hasTakenOver = true;
      });
    }
    // `merge` reports what is wrong with the file.
    const inFile = await findLedgerPath(cluster)
      .then(readLedgerFile)
      .catch(() => undefined);
    return inFile ?? this.#last;
  }

  /** After a probe. */
  async merge(clusterState: ClusterState): Promise<Ledger> {
    const inFile = await this.#attempt(
      "file",
      async () => await mergeLedgerFile(await findLedgerPath(this.#cluster), clusterState),
    );
    const before = lossesOf(this.#last);
    this.#isInFile = inFile !== undefined;
    this.#last = inFile ?? mergeLedger(this.#last, clusterState);
    // A restore from another host can look like a loss. Its record tells, and must be read before an alarm is raised.
    if (lossesOf(this.#last).some((key) => !before.includes(key))) this.#last = await this.read();
    if (inFile && this.#hasTakenOver) this.#share(this.#last);
    return this.#last;
  }

  /** Resolves when nothing is being written to the repository. */
  async settled(): Promise<void> {
    await this.#exchange;
  }

  /** A recovery on another host must learn of a loss at once. */
  #share(ledger: Ledger): void {
    const { repository, clock } = this.#context;
    const losses = lossesOf(ledger).join(" ");
    if (this.#shared?.losses === losses && clock.monotonic() - this.#shared.at <= shareEveryMs) return;
    this.#begin(async () => {
      await shareLedger(repository, ledger);
      this.#shared = { at: clock.monotonic(), losses };
    });
  }

  async #withRepository(work: () => Promise<void>): Promise<void> {
    this.#begin(work);
    await endsWithin(this.settled(), repositoryMs, this.#context);
  }

  /** Does nothing while an earlier exchange is under way. The next probe tries again. */
  #begin(work: () => Promise<void>): void {
    this.#exchange ??= this.#attempt("repository", work).then(() => {
      this.#exchange = undefined;
    });
  }

  async #attempt<Result>(place: "file" | "repository", work: () => Promise<Result>): Promise<Result | undefined> {
    try {
      const result = await work();
      this.#troubles.delete(place);
      return result;
    } catch (error) {
      const { message, hint } = asRelightError(error);
      if (![...this.#troubles.values()].includes(message))
        this.#context.report("trouble", `failed to update the cluster ledger: ${message}`, hint);
      this.#troubles.set(place, message);
      return undefined;
    }
  }
}
