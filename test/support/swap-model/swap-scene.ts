import type { StreamConfig, StreamInfo } from "../../../src/jetstream/api-types.ts";
import { setAside, withoutAside } from "../../../src/jetstream/set-aside-config.ts";
import { SafetyBackups } from "../../../src/restore/journal/safety/safety-backups.ts";
import type { SavedStream } from "../../../src/restore/journal/safety/saved-stream.ts";
import type { PreparedRestore } from "../../../src/restore/plan/prepare-restore.ts";
import type { ExecutedRestore, ExecuteOptions } from "../../../src/restore/send/execute-restore.ts";
import { Swap } from "../../../src/restore/swap/swap.ts";
import { nameTaken, outdatedSwapError } from "../../../src/restore/swap/swap-errors.ts";
import type { SwapJob } from "../../../src/restore/swap/swap-job.ts";
import type { Sending, SwapContent, SwapOrder } from "../../../src/restore/swap/swap-order.ts";
import { noSafety } from "../../../src/restore/swap/swap-safety.ts";
import { backupOf } from "./fake-backup.ts";
import { FakeServer, second, streamInfo } from "./fake-server.ts";

/**
 * A real swap of stream "S" on a fake server. The live stream has 5 messages, and the restored one has 20. Calls to the
 * journal, the lock, the safety store and the archives appear in the server's log, so tests can hook into them.
 */
export class SwapScene extends FakeServer {
  readonly cancellation = new AbortController();
  /** The kinds of the progress events. */
  readonly events: string[] = [];
  readonly transfers: ExecuteOptions[] = [];
  readonly sendings: Sending[] = [];
  readonly config: StreamConfig;
  /** Whether the backup is verified while it is sent. */
  isStreamed = false;

  constructor(config: Partial<StreamConfig> = {}, server: ConstructorParameters<typeof FakeServer>[0] = {}) {
    super(server);
    this.config = this.put(streamInfo(config)).get().config;
  }

  /** A merge, unless `order` says otherwise. */
  swap(order: Partial<SwapOrder> = {}, job: Partial<SwapJob> = {}): Swap {
    const onEvent = ({ kind }: { kind: string }): void => void this.events.push(kind);
    const context = { clock: this.clock, signal: this.cancellation.signal, onEvent };
    return new Swap(context, { ...this.job, ...job }, { ...this.order, ...order });
  }

  /** The logged events with these names, in order. */
  only(...events: readonly string[]): string[] {
    return this.log.filter((event) => events.includes(event));
  }

  get order(): SwapOrder {
    return {
      work: "swap",
      keeps: true,
      isContinued: false,
      entry: { config: this.config, backups: [] },
      live: this.streams.get("S"),
      content: this.content,
      planAgain: async (_, change) => {
        this.record(`plan after ${change}`);
        throw outdatedSwapError("S");
      },
    };
  }

  get content(): SwapContent {
    return {
      target: {} as SwapContent["target"],
      lastTime: second(50),
      prepare: async (sending) => this.#prepare("prepare", sending, streamInfo(this.config, 20, 10)),
      whileMissing: async (prepared) => {
        this.record("while missing");
        return prepared;
      },
      openConfig: () => this.config,
    };
  }

  get job(): SwapJob {
    // Resolves a moment later, so that a missing `await` changes the order of the log.
    const logging = (event: string) => async (): Promise<void> => {
      await new Promise(setImmediate);
      this.record(event);
    };
    const lock = {
      confirm: async () => this.record("confirm lock") === true,
      wasContested: () => this.record("check lock") === true,
      turn: () => logging("take turn")().then(() => () => this.record("pass turn")),
    };
    const store = { isIncremental: false, keep: logging("keep"), discard: logging("discard") };
    return {
      session: this.session,
      lock: lock as unknown as SwapJob["lock"],
      safety: new SafetyBackups([{ ...store, save: async () => [this.#save()] }]),
      journal: {
        ...noSafety.journal,
        hasNews: async () => this.record("read journal") === true,
        noteSaved: logging("note saved"),
        noteComplete: logging("note complete"),
        withdraw: logging("withdraw"),
        end: logging("end"),
      },
      archives: {
        prepareRollback: async (sending) =>
          this.#prepare("prepare rollback", sending, sending.taken[0]?.info as StreamInfo),
        executeRestore: (_, prepared, options) => this.#transfer(prepared, options),
      },
    };
  }

  #save(): SavedStream {
    const overrides = this.record("save") as object | undefined;
    const { created, state } = this.get();
    const place = { directory: `saved-${this.only("save").length}` };
    return {
      place,
      source: backupOf(this.get()),
      created,
      messages: state.messages,
      streamLastSequence: state.last_seq,
      ...overrides,
    } as SavedStream;
  }

  #prepare(event: string, sending: Sending, info: StreamInfo): PreparedRestore {
    this.sendings.push(sending);
    const open = withoutAside(info.config);
    return {
      result: { ...info, config: sending.mayClose ? setAside(open, "restored") : open },
      plan: { action: "merge", route: "as-v1", config: open },
      target: {},
      content: { basis: this.isStreamed ? "described" : "verified" },
      backup: {},
      facts: { consumers: [] },
      ...(this.record(event) as object | undefined),
    } as unknown as PreparedRestore;
  }

  async #transfer(
    prepared: PreparedRestore & { result?: StreamInfo },
    options: ExecuteOptions,
  ): Promise<ExecutedRestore> {
    this.transfers.push(options);
    if (!options.isSent) {
      this.record("read backup");
      await options.beforeRequest?.();
      this.record("transfer");
      options.signal?.throwIfAborted();
      await (await this.sendings.at(-1)?.findLatecomer())?.remove();
      if (this.streams.has("S")) throw nameTaken("S");
      this.put(prepared.result ?? streamInfo(prepared.plan.config, 20, 10));
    }
    return {
      plan: prepared.plan,
      info: this.get(),
      outcome: this.record("verify") ?? { notes: [] },
    } as ExecutedRestore;
  }
}
