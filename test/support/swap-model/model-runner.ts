import type { StreamInfo } from "../../../src/jetstream/api-types.ts";
import { asideStage } from "../../../src/jetstream/set-aside-config.ts";
import { SafetyBackups, type SafetyStore } from "../../../src/restore/journal/safety/safety-backups.ts";
import type { SavedStream } from "../../../src/restore/journal/safety/saved-stream.ts";
import type { PreparedRestore } from "../../../src/restore/plan/prepare-restore.ts";
import type { ExecutedRestore } from "../../../src/restore/send/execute-restore.ts";
import { classifySwapState, type LiveStream, type SwapState } from "../../../src/restore/swap/next-step.ts";
import { runSwap, type SwapEnd } from "../../../src/restore/swap/run-swap.ts";
import { ServerSteps } from "../../../src/restore/swap/server-steps.ts";
import { nameTaken, outdatedSwapError } from "../../../src/restore/swap/swap-errors.ts";
import type { SwapFact } from "../../../src/restore/swap/swap-facts.ts";
import type { SwapJob } from "../../../src/restore/swap/swap-job.ts";
import type { Sending, SwapContent, SwapOrder } from "../../../src/restore/swap/swap-order.ts";
import { noSafety } from "../../../src/restore/swap/swap-safety.ts";
import { InstantClock } from "./instant-clock.ts";
import { connectionLost, type Fate, ModelApi } from "./model-api.ts";
import {
  describeStream,
  formatTime,
  type ModelMessage,
  type ModelNote,
  type ModelStream,
  type ModelWorld,
  modelConfigs,
} from "./model-world.ts";

type Messages = readonly ModelMessage[];

export interface RunnerSetting {
  /** False for a replacement. */
  readonly keeps: boolean;
  /** A plain restore, which takes nobody's stream. */
  readonly creates?: boolean;
  /** The plan of a merge has room for no further message. */
  readonly isTight?: boolean;
  /** The server refuses to block the stream. Only a replacement goes on then. */
  readonly mayNotBlock?: boolean;
  /** A single server keeps the creation time of a restored stream, and a cluster does not. */
  readonly keepsCreated: boolean;
  /** The journal on a host gets its first note only when a stream is saved. */
  readonly notesBeginning: boolean;
}

/** A list of messages stands in for the archive of a backup. */
type ModelBackup = SavedStream & { readonly archive: Messages };
type ModelRestore = PreparedRestore & { readonly archive: Messages; readonly isClosed: boolean };

const restoreOf = (archive: Messages, { mayClose }: Pick<Sending, "mayClose">) =>
  ({ archive, isClosed: mayClose, plan: {}, facts: { consumers: [] } }) as unknown as ModelRestore;

const savedMessages = ({ taken }: Sending): Messages[] => taken.map(({ saved }) => (saved as ModelBackup).archive);

const without = (some: Messages, others: Messages): Messages =>
  some.filter(({ time }) => !others.some((other) => other.time === time));

const joined = (first: Messages, more: Messages): Messages => [...first, ...without(more, first)];

/** Records the states that a swap passes through. */
class ObservedSteps extends ServerSteps {
  readonly states = new Set<SwapState>();

  override async look(): Promise<LiveStream | undefined> {
    const live = await super.look();
    this.states.add(classifySwapState(this.facts, live));
    return live;
  }
}

/**
 * One process that runs the real `runSwap`, `ServerSteps` and `SafetyBackups` without a lock. The server, the journal,
 * the archives and the planner are modelled. The process pauses before each request, so a test controls the interleaving.
 */
export class ModelRunner {
  end: SwapEnd | undefined;
  readonly #world: ModelWorld;
  readonly #setting: RunnerSetting;
  readonly #name: string;
  /** Long sleeps keep the polling loops short. */
  readonly #context = { clock: new InstantClock(5_000) };
  readonly #api: ModelApi;
  readonly #steps: ObservedSteps;
  #knownNotes: readonly ModelNote[] = [];
  #journalPosition = 0;
  #resumed = Promise.withResolvers<Fate>();
  #paused = Promise.withResolvers<void>();

  constructor(world: ModelWorld, setting: RunnerSetting, name: string) {
    this.#world = world;
    this.#setting = setting;
    this.#name = name;
    this.#api = new ModelApi(world, {
      refusesBlock: !setting.keeps && setting.mayNotBlock === true,
      schedule: (what, carryOut) => this.#request(what, carryOut),
    });
    const order = this.#plan();
    this.#steps = new ObservedSteps(this.#context, this.#job(), order);
    if (setting.notesBeginning && order.work !== "none") this.#note([]);
    void this.#run();
  }

  get facts(): readonly SwapFact[] {
    return this.#steps.facts;
  }

  get states(): ReadonlySet<SwapState> {
    return this.#steps.states;
  }

  /** Lets the process make one request, and waits until it pauses before the next. */
  async step(fate: Fate): Promise<void> {
    await this.#paused.promise;
    if (this.end) return;
    this.#paused = Promise.withResolvers();
    this.#resumed.resolve(fate);
    await this.#paused.promise;
  }

  async #run(): Promise<void> {
    const end = await runSwap(this.#context, this.#steps, "swap");
    const world = this.#world;
    const isWithdrawn = end === "given-up" && !this.#steps.order.isContinued;
    if (end === "done" || isWithdrawn) {
      await this.#request("end the entry", () => {
        world.notes = world.notes.filter((note) => !this.#knownNotes.includes(note));
        if (end === "done") world.writers.push(this);
      }).catch(() => {});
    }
    world.trace.push(`${this.#name} is ${end}`);
    this.end = end;
    this.#paused.resolve();
  }

  #job(): SwapJob {
    const store: SafetyStore = {
      isIncremental: false,
      save: () => this.#request("save", () => [this.#backUp()]),
      keep: async () => {},
      discard: async () => {},
    };
    const journal: SwapJob["journal"] = {
      ...noSafety.journal,
      hasNews: () => this.#request("read the journal", () => {}).then(() => this.#readJournal()),
      noteSaved: (_, saved) => this.#request("note", () => this.#note([(saved as ModelBackup).archive])),
    };
    return {
      ...(this.#setting.creates ? noSafety : { journal, safety: new SafetyBackups([store]) }),
      session: { api: this.#api } as unknown as SwapJob["session"],
      archives: {
        prepareRollback: async (sending) => restoreOf(savedMessages(sending).reduce(joined), sending),
        executeRestore: async (_, prepared, { isSent }) => {
          const info = await (isSent ? this.#api.streamInfo() : this.#transfer(prepared as ModelRestore));
          return { info, outcome: {} } as ExecutedRestore;
        },
      },
    };
  }

  #plan(): SwapOrder {
    const { stream, backup, notes } = this.#world;
    const { keeps, creates, isTight } = this.#setting;
    this.#readJournal();
    const common = {
      keeps,
      entry: { config: modelConfigs.open, backups: [] },
      planAgain: () => this.#request("plan", () => this.#planAgain()),
    };
    const isOpen = stream?.stage === "open";
    if (creates) {
      const content = { ...this.#content(backup, () => backup), stageOf: stageOfCreation };
      return {
        ...common,
        work: isOpen ? "none" : "create",
        isContinued: stream !== undefined,
        live: undefined,
        content,
      };
    }
    const older = keeps ? notes.flatMap(({ saved }) => saved).reduce(joined, backup) : backup;
    // As in the product, the missing messages are determined once, and later prepended to the saved stream unchecked.
    const missing = without(older, stream?.messages ?? []);
    const merge = (saved: Messages[]): Messages => {
      const [planned = [], ...rivals] = stream ? saved : [[], ...saved];
      return rivals.reduce(joined, [...missing, ...planned]);
    };
    const isComplete = keeps && stream !== undefined && missing.length === 0;
    const remainingWork = isOpen ? "none" : "open";
    return {
      ...common,
      work: isComplete ? remainingWork : "swap",
      live: stream && describeStream(stream, this.#world.now()),
      holdsUpTo: keeps && isTight && isOpen ? stream.last : undefined,
      isContinued: notes.length > 0,
      mayGoUnblocked: !keeps,
      content: this.#content(older, keeps ? merge : () => backup),
    };
  }

  #planAgain(): SwapOrder {
    if (!this.#setting.keeps && this.#world.stream?.stage === "open") throw outdatedSwapError("S");
    return this.#plan();
  }

  #content(backedUp: Messages, archiveOf: (saved: Messages[]) => Messages): SwapContent {
    return {
      target: {} as SwapContent["target"],
      lastTime: formatTime(Math.max(...backedUp.map(({ time }) => time))),
      prepare: (sending) =>
        this.#request("prepare", () => restoreOf(archiveOf(savedMessages(sending)), { mayClose: true })),
      whileMissing: async (prepared) => prepared,
      openConfig: () => modelConfigs.open,
    };
  }

  #backUp(): ModelBackup {
    const { messages, last } = this.#api.stream;
    for (const { time } of messages) this.#world.everSaved.add(time);
    return { archive: messages, messages: messages.length, streamLastSequence: last } as ModelBackup;
  }

  async #transfer({ archive, isClosed }: ModelRestore): Promise<StreamInfo> {
    const world = this.#world;
    const created = (this.#setting.keepsCreated && this.#api.lastDeleted?.created) || world.now();
    const stream: ModelStream = { created, stage: "closed", messages: [], last: 0 };
    await this.#request("begin the transfer", () => {
      if (world.stream) throw nameTaken("S");
      world.stream = stream;
    });
    return await this.#request("end the transfer", () => {
      if (world.stream !== stream || stream.last > 0) throw nameTaken("S");
      for (const { seq, time } of archive) {
        stream.last = Math.max(seq, stream.last + 1);
        stream.messages = [...stream.messages, { seq: stream.last, time }];
      }
      if (!isClosed) stream.stage = "open";
      return describeStream(stream, world.now());
    });
  }

  /** Returns whether another process has written since the last read. */
  #readJournal(): boolean {
    const { writers, notes } = this.#world;
    const hasNews = writers.slice(this.#journalPosition).some((writer) => writer !== this);
    this.#journalPosition = writers.length;
    this.#knownNotes = [...notes];
    return hasNews;
  }

  #note(saved: readonly Messages[]): void {
    const note = { by: this, saved };
    this.#world.notes.push(note);
    this.#world.writers.push(this);
    this.#knownNotes = [...this.#knownNotes, note];
  }

  async #request<Answer>(what: string, carryOut: () => Answer): Promise<Answer> {
    this.#resumed = Promise.withResolvers();
    this.#paused.resolve();
    const fate = await this.#resumed.promise;
    this.#world.trace.push(`${this.#name}: ${what}${fate === "works" ? "" : ` (${fate})`}`);
    if (fate === "fails") throw connectionLost;
    const answer = carryOut();
    if (fate === "lost-answer") throw connectionLost;
    return answer;
  }
}

/** A modelled transfer stores all its messages at once, so a closed stream is either empty or complete. */
async function stageOfCreation({ config, state }: StreamInfo): Promise<LiveStream["stage"]> {
  if (asideStage(config) === undefined) return "open";
  return state.last_seq > 0 ? "transferred" : "closed";
}
