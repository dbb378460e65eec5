import { classifySwapState, type LiveStream, type SwapState } from "../../../src/restore/swap/next-step.ts";
import { runSwap, type SwapEnd, type SwapSteps } from "../../../src/restore/swap/run-swap.ts";
import { isSameRestore } from "../../../src/restore/swap/stream-mark.ts";
import { findPlannedFact, hasGivenUp, type SwapFact, savedStreams } from "../../../src/restore/swap/swap-facts.ts";
import { systemClock } from "../../../src/system/clock.ts";
import { type ModelMessage, type ModelNote, type ModelStream, type ModelWorld, markOfModel } from "./model-world.ts";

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

/** What becomes of the runner's next request. `lost-answer`: the server carries it out, and the runner sees an error. */
export type Fate = "works" | "fails" | "lost-answer";

const without = (some: Messages, others: Messages): Messages =>
  some.filter(({ time }) => !others.some((other) => other.time === time));

const joined = (first: Messages, more: Messages): Messages => [...first, ...without(more, first)];

/**
 * One process that runs the real loop of a swap against a model. It stands still before each request, so that anything
 * can happen between two of them. It holds no lock. Only the last look before a deletion is one with that deletion, as
 * JetStream cannot delete on a condition.
 */
export class ModelRunner implements SwapSteps {
  readonly facts: SwapFact[] = [];
  /** The states that its looks have found. */
  readonly states = new Set<SwapState>();
  end: SwapEnd | undefined;
  readonly #world: ModelWorld;
  readonly #setting: RunnerSetting;
  readonly #name: string;
  /** What comes back. As in the product, it is found once, and then put in front of the saved stream unchecked. */
  #returning: Messages = [];
  #plannedLast: ModelMessage | undefined;
  readonly #saved = new Map<SwapFact, ModelStream>();
  #known: readonly ModelNote[] = [];
  #read = 0;
  #live: LiveStream | undefined;
  #waiting = Promise.withResolvers<Fate>();
  #resting = Promise.withResolvers<void>();

  constructor(world: ModelWorld, setting: RunnerSetting, name: string) {
    this.#world = world;
    this.#setting = setting;
    this.#name = name;
    this.#plan();
    if (setting.notesBeginning && findPlannedFact(this.facts).work !== "none") this.#note([]);
    void this.#run();
  }

  /** Lets it make one request, and waits until it stands before the next. */
  async step(fate: Fate): Promise<void> {
    await this.#resting.promise;
    if (this.end) return;
    this.#resting = Promise.withResolvers();
    this.#waiting.resolve(fate);
    await this.#resting.promise;
  }

  async look(): Promise<LiveStream | undefined> {
    await this.#request("read the journal", () => this.#readJournal());
    await this.#request("look", () => this.#readServer());
    return this.#live;
  }

  async plan(): Promise<void> {
    await this.#request("plan", () => {
      const { stream } = this.#world;
      if (!this.#setting.keeps && stream?.stage === "open") throw new Error("outdated");
      this.#plan();
    });
  }

  async block(): Promise<void> {
    const isTight = this.#setting.keeps || !this.#setting.mayNotBlock;
    const stream = await this.#request("block", () => {
      const found = this.#stream();
      if (isTight) Object.assign(found, { stage: "blocked", wasOpen: found.wasOpen || found.stage === "open" });
      return markOfModel(found);
    });
    this.facts.push({ kind: "blocked", stream, isTight });
  }

  async save(): Promise<void> {
    const stream = this.#live as LiveStream;
    const copy = await this.#request("save", () => ({ ...this.#stream() }));
    for (const { time } of copy.messages) this.#world.everSaved.add(time);
    await this.#request("note", () => this.#note([copy.messages]));
    const fact: SwapFact = { kind: "saved", stream, holds: markOfModel(copy) };
    this.#saved.set(fact, copy);
    this.facts.push(fact);
  }

  delete(): Promise<void> {
    return this.#remove("saved");
  }

  async restore(): Promise<void> {
    const state = classifySwapState(this.facts, this.#live);
    const saved = savedStreams(this.facts).map((fact) => this.#saved.get(fact) as ModelStream);
    const content = this.#content(saved);
    if (state !== "missing") await this.#remove(state);
    const created = (this.#setting.keepsCreated && saved.at(-1)?.created) || this.#world.now();
    const stream: ModelStream = { created, stage: "closed", messages: [], last: 0 };
    await this.#request("begin the transfer", () => {
      if (this.#world.stream) throw new Error("contested");
      this.#world.stream = stream;
    });
    await this.#request("end the transfer", () => {
      if (this.#world.stream !== stream || stream.last > 0) throw new Error("contested");
      for (const { seq, time } of content) {
        stream.last = Math.max(seq, stream.last + 1);
        stream.messages = [...stream.messages, { seq: stream.last, time }];
      }
    });
    this.facts.push({ kind: "restored", stream: markOfModel(stream) });
  }

  async prove(): Promise<void> {
    const seen = this.#live as LiveStream;
    const stream = await this.#request("prove", () => markOfModel(this.#stream()));
    if (!isSameRestore(seen, stream)) throw new Error("contested");
    this.facts.push({ kind: "restored", stream });
  }

  async open(): Promise<void> {
    const opened = await this.#request("open", () => markOfModel(Object.assign(this.#stream(), { stage: "open" })));
    if (!isSameRestore(this.#live as LiveStream, opened)) throw new Error("contested");
  }

  async leave(): Promise<void> {
    if (this.#live?.stage !== "blocked") return;
    await this.#request("unblock", () => Object.assign(this.#stream(), { stage: "open" }));
  }

  async setback(error: unknown): Promise<void> {
    this.facts.push({ kind: "setback", cause: (error as Error).message === "contested" ? "contested" : "failure" });
  }

  giveUp(): void {
    this.#world.trace.push(`${this.#name} gives up`);
    this.facts.push({ kind: "gave-up" });
  }

  async #run(): Promise<void> {
    const end = await runSwap({ clock: { ...systemClock, sleep: async () => {} } }, this, "swap");
    const world = this.#world;
    const isWithdrawn = end === "given-up" && !findPlannedFact(this.facts).isContinued;
    if (end === "done" || isWithdrawn) {
      await this.#request("end the entry", () => {
        world.notes = world.notes.filter((note) => !this.#known.includes(note));
        if (end === "done") world.writers.push(this);
      }).catch(() => {});
    }
    world.trace.push(`${this.#name} is ${end}`);
    this.end = end;
    this.#resting.resolve();
  }

  #plan(): void {
    const { stream, backup, notes } = this.#world;
    const { keeps } = this.#setting;
    this.#readJournal();
    const live = stream && { ...stream };
    const older = notes.flatMap(({ saved }) => saved).reduce(joined, backup);
    this.#returning = keeps ? without(older, live?.messages ?? []) : backup;
    this.#plannedLast = live?.messages.at(-1);
    if (this.#setting.creates) {
      const work = stream?.stage === "open" ? "none" : "create";
      const fresh = { live: undefined, newestMs: 0, keeps, wasClosed: false };
      this.facts.push({ kind: "planned", work, isContinued: stream !== undefined, ...fresh });
      return;
    }
    const isComplete = keeps && live !== undefined && this.#returning.length === 0;
    this.facts.push({
      kind: "planned",
      work: !isComplete ? "swap" : live.stage === "open" ? "none" : "open",
      live: live && { ...markOfModel(live), seenAtMs: this.#world.now() },
      newestMs: Math.max(...(keeps ? older : backup).map(({ time }) => time)),
      keeps,
      holdsUpTo: keeps && this.#setting.isTight && live?.stage === "open" ? live.last : undefined,
      wasClosed: keeps && live?.stage === "closed",
      isContinued: notes.length > 0,
    });
  }

  #content(saved: readonly ModelStream[]): Messages {
    const isPutBack = hasGivenUp(this.facts);
    if (!isPutBack && !this.#setting.keeps) return this.#returning;
    const [first, ...rivals] = findPlannedFact(this.facts).live ? saved : [undefined, ...saved];
    const start = [...(isPutBack ? [] : this.#returning), ...(first?.messages ?? [])];
    return rivals.map((one) => one?.messages ?? []).reduce(joined, start);
  }

  async #remove(state: SwapState): Promise<void> {
    await this.#request("delete", () => {
      this.#readJournal();
      this.#readServer();
      if (classifySwapState(this.facts, this.#live) !== state) throw new Error("contested");
      this.facts.push({ kind: "deleting" });
      this.#world.stream = undefined;
    });
  }

  #readJournal(): void {
    const { writers, notes } = this.#world;
    if (
      this.facts.length > 0 &&
      !this.#setting.creates &&
      writers.slice(this.#read).some((writer) => writer !== this)
    ) {
      this.facts.push({ kind: "news" });
    }
    this.#read = writers.length;
    this.#known = [...notes];
  }

  #readServer(): void {
    const { stream } = this.#world;
    const last = this.#plannedLast;
    const differsFromPlan = stream?.messages.some(({ seq, time }) => seq === last?.seq && time < last.time) ?? false;
    const isTransferred = this.#setting.creates && stream?.stage === "closed" && stream.last > 0;
    this.#live = stream && {
      ...markOfModel(stream),
      seenAtMs: this.#world.now(),
      stage: isTransferred ? "transferred" : stream.stage,
      differsFromPlan,
    };
    this.states.add(classifySwapState(this.facts, this.#live));
  }

  #note(saved: readonly Messages[]): void {
    const note = { by: this, saved };
    this.#world.notes.push(note);
    this.#world.writers.push(this);
    this.#known = [...this.#known, note];
  }

  #stream(): ModelStream {
    if (!this.#world.stream) throw new Error("contested");
    return this.#world.stream;
  }

  async #request<Answer>(what: string, carryOut: () => Answer): Promise<Answer> {
    this.#waiting = Promise.withResolvers();
    this.#resting.resolve();
    const fate = await this.#waiting.promise;
    this.#world.trace.push(`${this.#name}: ${what}${fate === "works" ? "" : ` (${fate})`}`);
    if (fate === "fails") throw new Error("failure");
    const answer = carryOut();
    if (fate === "lost-answer") throw new Error("failure");
    return answer;
  }
}
