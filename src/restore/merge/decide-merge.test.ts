import assert from "node:assert/strict";
import { it } from "node:test";
import fc from "fast-check";
import { isLong } from "../../../test/support/tested-versions.ts";
import { setAside } from "../../jetstream/aside.ts";
import { holderOf } from "../../jetstream/holder.ts";
import { decideMerge, type MergeDecision, type MergeSituation } from "./decide-merge.ts";

/**
 * A model of one stream with one consumer, its backup and the journal. A merge does what `decide` says, step by step,
 * and can be killed after any step. Between two runs, publishers and the worker go on as far as they can.
 */
class World {
  readonly isQueue: boolean;
  readonly backup = [1, 2, 3];
  stream: { messages: number[]; stage?: "blocked" | "restored" | undefined; hasConsumer: boolean } | undefined;
  note: { saved?: number[]; hasProven?: boolean } | undefined;
  /** Each message whose publisher got an acknowledgement. */
  readonly published = [...this.backup];
  readonly done: number[] = [];
  /** How many deliveries the consumer has had since the backup. */
  deliveries = 0;
  isRestored = false;

  constructor(isQueue: boolean) {
    this.isQueue = isQueue;
    this.stream = { messages: [...this.backup], hasConsumer: true };
  }

  publish(): void {
    if (!this.stream || this.stream.stage) return;
    this.published.push(this.published.length + 1);
    this.stream.messages.push(this.published.length);
  }

  /** A swap holds the consumer until the stream is open again. */
  work(): void {
    const job =
      this.isQueue && this.stream?.hasConsumer && !this.stream.stage ? this.stream.messages.shift() : undefined;
    if (job === undefined) return;
    this.done.push(job);
    this.deliveries++;
  }

  get #lacking(): number[] {
    return [...new Set([...this.backup, ...(this.note?.saved ?? [])])].filter(
      (one) => !this.stream?.messages.includes(one),
    );
  }

  get situation(): MergeSituation {
    const { stream, note } = this;
    const config = { name: "S", subjects: ["s"] };
    const gone = this.published.length - (stream?.messages.length ?? 0);
    return {
      holder: holderOf(stream && { config: stream.stage ? setAside(config, stream.stage) : config }),
      isLive: stream !== undefined,
      note: note && { hasSaved: note.saved !== undefined, hasProven: note.hasProven === true },
      isRestored: this.isRestored,
      backupsShowLoss: false,
      isLossTold: false,
      lacking: { messages: this.#lacking.length, consumers: stream?.hasConsumer ? 0 : 1 },
      reachesBackups: true,
      seemsConsumed: this.isQueue && gone <= this.deliveries,
      followsOrigin: false,
      isDeaf: false,
      isBucket: false,
    };
  }

  /** `isCutOff`: the server loses its client during the restore, and creates no consumer. */
  *merge(decide: typeof decideMerge, isCutOff: boolean): Generator<void> {
    const { work, outcome } = decide(this.situation);
    if (work === "swap") yield* this.#swap(outcome, isCutOff);
    if (isCutOff && !this.stream?.hasConsumer) return;
    if (work !== "none" && this.stream) {
      // As in `ServerSteps.open`, the proof is noted first, also if an earlier run has restored the stream.
      this.note = { ...this.note, hasProven: true };
      yield;
      this.stream.stage = undefined;
    }
    yield;
    this.isRestored ||= this.note !== undefined;
    this.note = undefined;
  }

  *#swap(outcome: MergeDecision["outcome"], isCutOff: boolean): Generator<void> {
    const returning = outcome.startsWith("lost") ? this.#lacking : [];
    this.note = { ...this.note, hasProven: false };
    yield;
    if (this.stream) this.stream.stage = "blocked";
    yield;
    const live = this.stream?.messages ?? [];
    if (this.stream) this.note.saved = [...(this.note.saved ?? []), ...live];
    yield;
    this.stream = undefined;
    yield;
    this.stream = {
      messages: [...returning, ...live].sort((a, b) => a - b),
      stage: "restored",
      hasConsumer: !isCutOff,
    };
    if (!isCutOff) yield;
  }
}

const story = fc.record({
  isQueue: fc.boolean(),
  accident: fc.constantFrom("none", "purge", "deletion"),
  runs: fc.array(
    fc.record({
      before: fc.array(fc.constantFrom("publish", "work"), { maxLength: 5 }),
      steps: fc.nat(8),
      isCutOff: fc.boolean(),
    }),
    { maxLength: 4 },
  ),
});

const holdsFor = (decide: typeof decideMerge) =>
  fc.property(story, ({ isQueue, accident, runs }) => {
    const world = new World(isQueue);
    if (accident !== "none") world.stream = accident === "purge" ? { messages: [], hasConsumer: true } : undefined;
    for (const { before, steps, isCutOff } of runs) {
      for (const move of before) world[move]();
      const merging = world.merge(decide, isCutOff);
      for (let step = 0; step < steps; step++) merging.next();
    }
    Array.from(world.merge(decide, false));
    const { stream, note, done, published, situation } = world;
    assert.deepEqual([stream?.stage, stream?.hasConsumer, note], [undefined, true, undefined]);
    assert.deepEqual(
      [...done, ...(stream?.messages ?? [])].sort((a, b) => a - b),
      published,
      "each message once",
    );
    assert.equal(decide(situation).work, "none", "a second merge finds nothing to do");
  });

it("a merge that is killed at any step and run again brings each message back once, and opens the stream", () => {
  fc.assert(holdsFor(decideMerge), { numRuns: isLong ? 200_000 : 3_000 });
});

it("the model finds a plan that overlooks a proof, a deletion's consumer or a worker", () => {
  const planted: readonly ((situation: MergeSituation) => MergeSituation)[] = [
    (situation) => ({ ...situation, note: situation.note && { ...situation.note, hasProven: false } }),
    (situation) => ({ ...situation, lacking: { ...situation.lacking, consumers: 0 } }),
    (situation) => ({ ...situation, seemsConsumed: false }),
  ];
  for (const blind of planted) {
    assert.ok(
      fc.check(
        holdsFor((situation) => decideMerge(blind(situation))),
        { numRuns: 20_000, endOnFailure: true },
      ).failed,
      String(blind),
    );
  }
});

it("deliveries explain nothing once a loss is known, and only a bucket that is gone gets a gap", () => {
  const { situation } = Object.assign(new World(true), { stream: { messages: [], hasConsumer: true }, deliveries: 3 });
  const outcomeWith = (facts: Partial<MergeSituation>): string => decideMerge({ ...situation, ...facts }).outcome;
  const blocked = {
    holder: { ...situation.holder, stage: "blocked" },
    note: { hasSaved: false, hasProven: false },
  } as const;
  assert.deepEqual(
    [{}, { isLossTold: true }, { backupsShowLoss: true }, blocked, { isLive: false, isBucket: true }].map(outcomeWith),
    ["consumed", "lost", "lost", "lost", "lost-with-gap"],
  );
});
