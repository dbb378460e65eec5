import assert from "node:assert/strict";
import { it } from "node:test";
import * as fc from "fast-check";
import { isLong } from "../../../test/support/tested-versions.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import { setAside } from "../../jetstream/set-aside-config.ts";
import { decideMerge, type MergeDecision, type MergeSituation, mayBeConsumed } from "./decide-merge.ts";

const heldAs = (stage?: "blocked" | "restored"): MergeSituation["holder"] => {
  const config = { name: "S", subjects: ["s"] };
  return holderOf({ config: stage ? setAside(config, stage) : config });
};
const purged: MergeSituation = {
  holder: heldAs(),
  isLive: true,
  note: undefined,
  isRestored: false,
  backupsShowLoss: false,
  isLossConfirmed: false,
  lacking: { messages: 3, consumers: 0 },
  reachesBackups: true,
  seemsConsumed: false,
  followsOrigin: false,
  isDeaf: false,
  isBucket: false,
};
const begun = { hasSaved: false, hasProven: false };
const lacksNothing = { lacking: { messages: 0, consumers: 0 } };

function assertDecisions(
  common: Partial<MergeSituation>,
  cases: Record<string, readonly [Partial<MergeSituation>, `${MergeDecision["outcome"]}, ${MergeDecision["work"]}`]>,
): void {
  for (const [name, [changes, decision]] of Object.entries(cases)) {
    const { outcome, work } = decideMerge({ ...purged, ...common, ...changes });
    assert.equal(`${outcome}, ${work}`, decision, name);
  }
}

it("a stream is swapped only if something comes back or has to move", () => {
  assertDecisions(lacksNothing, {
    nothing: [{}, "lost, none"],
    "a message": [{ lacking: { messages: 1, consumers: 0 } }, "lost, swap"],
    "a consumer": [{ lacking: { messages: 0, consumers: 1 } }, "lost, swap"],
    "one of each": [{ lacking: { messages: 1, consumers: 1 } }, "lost, swap"],
    "the position of a consumer": [{ movesConsumers: true }, "lost, swap"],
    "the sequences of an origin": [{ followsOrigin: true }, "lost, swap"],
    "the sequences that its mirror follows": [{ leadsMirror: true }, "lost, swap"],
    "blocked by a killed run": [{ holder: heldAs("blocked") }, "lost, open"],
    "blocked, and deaf": [{ holder: heldAs("blocked"), isDeaf: true }, "lost, swap"],
    "an empty stream is gone": [{ isLive: false }, "lost, swap"],
  });
});

it("only a bucket that is gone unsaved gets a gap", () => {
  assertDecisions(
    { isBucket: true, isLive: false },
    {
      gone: [{}, "lost-with-gap, swap"],
      "gone, after a merge has begun": [{ note: begun }, "lost-with-gap, swap"],
      "saved and deleted by a merge": [{ note: { ...begun, hasSaved: true } }, "lost, swap"],
      purged: [{ isLive: true }, "lost, swap"],
    },
  );
});

it("deliveries explain nothing once a loss is known", () => {
  const lacksConsumer = { messages: 3, consumers: 1 };
  assertDecisions(
    { seemsConsumed: true },
    {
      "no sign of a loss": [{}, "consumed, none"],
      "a consumer was deleted too": [{ lacking: lacksConsumer }, "consumed, none"],
      "a consumer has to move": [{ movesConsumers: true }, "consumed, swap"],
      "a person has told it": [{ isLossConfirmed: true }, "lost, swap"],
      "the backups show it": [{ backupsShowLoss: true }, "lost, swap"],
      "the backups show one that was restored": [{ backupsShowLoss: true, isRestored: true }, "consumed, none"],
      "a merge has only begun": [{ note: begun, backupsShowLoss: true }, "consumed, none"],
      "a merge has blocked it": [{ note: begun, holder: heldAs("blocked") }, "lost, swap"],
      "a merge has saved it": [{ note: { ...begun, hasSaved: true } }, "lost, swap"],
      "restored with its consumers": [{ holder: heldAs("restored") }, "consumed, open"],
      "restored without them": [{ holder: heldAs("restored"), lacking: lacksConsumer }, "lost, swap"],
    },
  );
  assert.equal(mayBeConsumed({ ...purged, isLive: false }), false);
});

it("a killed merge has completed a stream that it has proven or restored whole, if that reaches the backups", () => {
  const proven = { hasSaved: true, hasProven: true };
  assertDecisions(
    { holder: heldAs("restored"), note: { ...begun, hasSaved: true } },
    {
      restored: [{}, "complete, open"],
      "its consumers have moved already": [{ movesConsumers: true }, "complete, open"],
      "without a consumer": [{ lacking: { messages: 0, consumers: 1 } }, "lost, swap"],
      "cut off": [{ reachesBackups: false }, "lost, swap"],
      "only blocked": [{ holder: heldAs("blocked") }, "lost, swap"],
      "proven and opened": [{ holder: heldAs(), note: proven }, "complete, none"],
      "proven, but shorter now": [{ holder: heldAs(), note: proven, reachesBackups: false }, "lost, swap"],
    },
  );
});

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
      isLossConfirmed: false,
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

it("a merge that is killed at any step and run again brings each message back once, and opens the stream", async () => {
  await fc.assert(holdsFor(decideMerge), { numRuns: isLong ? 200_000 : 3_000 });
});

it("the model finds a plan that overlooks a proof, a deletion's consumer or a worker", async () => {
  const planted: readonly ((situation: MergeSituation) => MergeSituation)[] = [
    (situation) => ({ ...situation, note: situation.note && { ...situation.note, hasProven: false } }),
    (situation) => ({ ...situation, lacking: { ...situation.lacking, consumers: 0 } }),
    (situation) => ({ ...situation, seemsConsumed: false }),
  ];
  for (const blind of planted) {
    const property = holdsFor((situation) => decideMerge(blind(situation)));
    await assert.rejects(
      fc.assert(property, { numRuns: 20_000, endOnFailure: true }),
      /Property failed/,
      String(blind),
    );
  }
});
