import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import * as fc from "fast-check";
import { ModelRunner, type RunnerSetting } from "../../../test/support/swap-model/model-runner.ts";
import { type ModelAccident, ModelWorld } from "../../../test/support/swap-model/model-world.ts";
import { isLong, testSeed } from "../../../test/support/tested-versions.ts";
import type { SwapState } from "./next-step.ts";
import { findPlannedFact } from "./swap-facts.ts";

/** What may happen between two requests of a run. */
const disturbances = ["kill", "second-runner", "controller", "publisher", "fails", "lost-answer"] as const;
type Move = (typeof disturbances)[number] | "late-message" | "first" | "last" | "last-to-its-end";

interface Story extends RunnerSetting {
  readonly accident: ModelAccident;
  readonly newer: number;
  /** A stream with so many messages drops its oldest for each new one. */
  readonly limit?: number | undefined;
  readonly moves: readonly Move[];
}

/** What the runs of one test have met. */
const seen = { states: new Set<SwapState>(), ends: new Set<string | undefined>() };

async function toItsEnd(runner: ModelRunner): Promise<void> {
  for (let steps = 0; !runner.end; steps++) {
    assert.ok(steps < 500, "the run does not end");
    await runner.step("works");
  }
}

/** Plays the moves, and lets the runs that still live come to their ends. */
async function disturb({ accident, newer, limit, moves, ...setting }: Story) {
  const world = new ModelWorld(accident, newer, limit);
  const all: ModelRunner[] = [];
  const start = (): ModelRunner =>
    all[all.push(new ModelRunner(world, setting, `run ${all.length + 1}`)) - 1] as ModelRunner;
  let living = [start()];
  const check = (isTrue: boolean, what: string): void => {
    if (!isTrue) assert.fail(`${what}: ${JSON.stringify(world.stream)}\n${world.trace.join("\n")}`);
  };
  for (const move of moves) {
    if (move !== "first" && move !== "last") world.trace.push(move);
    if (move === "kill") living = living.slice(1);
    else if (move === "second-runner") living = [...living, start()].slice(-3);
    else if (move === "controller") world.reconcile();
    else if (move === "publisher") world.publish();
    else if (move === "late-message") world.publishLate();
    else if (move === "last") await living.at(-1)?.step("works");
    else if (move === "last-to-its-end") await Promise.all(living.slice(-1).map(toItsEnd));
    else await living[0]?.step(move === "first" ? "works" : move);
    check(new Set(world.times).size === world.times.length, "a message is there twice");
  }
  for (const runner of living) await toItsEnd(runner);
  return { world, all, start, check };
}

function count(all: readonly ModelRunner[]): void {
  for (const { states, end } of all) {
    for (const state of states) seen.states.add(state);
    seen.ends.add(end);
  }
}

/** A stream that a controller has created or opened is not the creation's any more, so it may lack the backup. */
async function playCreation(moves: readonly Move[], keepsCreated: boolean): Promise<void> {
  const setting = { creates: true, keeps: false, notesBeginning: false, keepsCreated };
  const { world, all, start, check } = await disturb({ ...setting, accident: "deleted", newer: 0, moves });
  await toItsEnd(start());
  check(all.at(-1)?.end === "done" && world.stream?.stage === "open", "an undisturbed run leaves the stream closed");
  const backedUp = world.backup.map(({ time }) => time);
  const published = [...world.acknowledged].filter((time) => !backedUp.includes(time));
  check(
    published.every((time) => world.times.includes(time)),
    "an acknowledged message is lost",
  );
  const isWhole = backedUp.every((time) => world.times.includes(time));
  check(
    isWhole || moves.includes("controller") || moves.includes("second-runner"),
    "a message of the backup is missing",
  );
  count(all);
}

async function play(story: Story): Promise<void> {
  const { accident, keeps } = story;
  const { world, all, start, check } = await disturb(story);
  const isAccountedFor = (time: number): boolean => world.times.includes(time) || world.dropped.has(time);
  const isSettled = all.every(({ end }) => end === "done");
  if (isSettled) check(world.stream?.stage === "open", "all runs are done, but the stream is not open");
  const [only, other] = all;
  // A run that has planned again from the journal leaves its entry there, and says that it is not finished.
  if (!other && only?.end === "given-up" && !findPlannedFact(only.facts).isContinued && accident !== "deleted") {
    const lost = [...world.acknowledged].filter(
      (time) => !isAccountedFor(time) && !world.backup.some((one) => one.time === time),
    );
    check(world.stream?.stage === "open" && lost.length === 0, "the stream is not as the run has found it");
  }
  // Whoever sees an error or a kill runs the command again.
  if (!isSettled) await toItsEnd(start());
  check(isSettled || all.at(-1)?.end === "done", "an undisturbed run does not succeed");
  check(world.stream?.stage === "open", "the stream is not open");
  check(new Set(world.times).size === world.times.length, "a message is there twice");
  const isKept = (time: number): boolean => isAccountedFor(time) || (!keeps && world.everSaved.has(time));
  check([...world.acknowledged].every(isKept), "an acknowledged message is lost");
  check(
    world.backup.every(({ time }) => isAccountedFor(time)),
    "a message of the backup is missing",
  );
  count(all);
}

const accidents: readonly ModelAccident[] = ["purged", "deleted", "created-anew"];
/** An undisturbed swap makes fewer requests than this. */
const maxRequests = 22;

const move = fc.oneof(
  { arbitrary: fc.constantFrom<Move>("first", "last"), weight: 8 },
  { arbitrary: fc.constantFrom<Move>(...disturbances, "publisher", "late-message", "last-to-its-end"), weight: 2 },
);

describe(`the loop of a swap, against a model (RELIGHT_SEED=${testSeed})`, () => {
  beforeEach(() => {
    seen.states.clear();
    seen.ends.clear();
  });

  it("finishes an undisturbed merge within the requests that the other tests disturb", async () => {
    const setting = { keeps: true, keepsCreated: true, notesBeginning: true };
    const runner = new ModelRunner(new ModelWorld("purged", 2), setting, "run");
    for (let requests = 1; requests < maxRequests; requests++) await runner.step("works");
    assert.equal(runner.end, "done");
  });

  it("SW-01: keeps a message that a full stream gets at any moment, although its count stays the same", async () => {
    const full = { accident: "purged", newer: 2, limit: 2, keepsCreated: true, notesBeginning: false } as const;
    for (let requests = 0; requests < maxRequests; requests++) {
      const before = new Array<Move>(requests).fill("first");
      await play({ ...full, keeps: true, moves: [...before, "late-message"] });
      await play({ ...full, keeps: false, mayNotBlock: true, moves: [...before, "publisher"] });
    }
  });

  it("SW-01, SW-02, SW-03, SW-04: survives each disturbance before each of its requests", async () => {
    const interruptions: readonly (readonly Move[])[] = [
      ...disturbances.map((one) => [one]),
      ["controller", "publisher"],
      ["controller", "publisher", "kill"],
      ["second-runner", "last-to-its-end", "publisher"],
    ];
    for (const accident of accidents) {
      for (let bits = 0; bits < 16; bits++) {
        const setting = {
          keeps: !(bits & 1),
          keepsCreated: !(bits & 2),
          notesBeginning: !(bits & 4),
          newer: bits & 8 ? 0 : 2,
        };
        for (let requests = 0; requests < maxRequests; requests++) {
          const before = new Array<Move>(requests).fill("first");
          for (const moves of interruptions) await play({ ...setting, accident, moves: [...before, ...moves] });
        }
      }
    }
  });

  it("SW-02: notices a transfer that has ended since the plan, in a stream that a controller had opened", async () => {
    for (let requests = 0; requests < maxRequests; requests++) {
      const moves: Move[] = [
        ...new Array<Move>(requests).fill("first"),
        "controller",
        "second-runner",
        "first",
        "kill",
      ];
      await play({ accident: "purged", newer: 0, keeps: true, keepsCreated: true, notesBeginning: false, moves });
    }
  });

  it("SW-01: saves a stream again that another run has replaced, although its counts are the same", async () => {
    const times = (count: number, move: Move): Move[] => new Array<Move>(count).fill(move);
    const saveAndStall: Move[] = ["publisher", "second-runner", ...times(6, "last"), "kill", "last"];
    const replace: Move[] = ["second-runner", "first", "last-to-its-end"];
    const moves: Move[] = [
      ...(["last-to-its-end", "second-runner", "last", "last"] as const),
      ...[...saveAndStall, ...times(2, "first"), ...replace, ...times(2, "first")],
      ...(["kill", "late-message"] as const),
    ];
    await play({ accident: "purged", newer: 0, keeps: false, keepsCreated: true, notesBeginning: false, moves });
  });

  it("SW-02, SW-04, SW-05: creates a stream, and takes nobody else's", async () => {
    for (let requests = 0; requests < maxRequests; requests++) {
      for (const one of disturbances)
        await playCreation([...new Array<Move>(requests).fill("first"), one, "publisher"], true);
    }
    const stories = fc.property(fc.array(move, { maxLength: 40, size: "max" }), fc.boolean(), playCreation);
    await fc.assert(stories, { seed: testSeed, numRuns: isLong ? 30_000 : 3_000 });
    assert.ok(seen.states.has("transferred"));
  });

  it("SW-01, SW-02, SW-03, SW-04: survives many at once, and reaches every state of a swap and every end", async () => {
    const stories = fc.record<Story>({
      accident: fc.constantFrom(...accidents),
      newer: fc.nat(5),
      limit: fc.option(fc.integer({ min: 1, max: 6 }), { nil: undefined, freq: 2 }),
      keeps: fc.boolean(),
      mayNotBlock: fc.boolean(),
      isTight: fc.boolean(),
      keepsCreated: fc.boolean(),
      notesBeginning: fc.boolean(),
      moves: fc.array(move, { maxLength: 90, size: "max" }),
    });
    await fc.assert(fc.property(stories, play), { seed: testSeed, numRuns: isLong ? 100_000 : 2_500 });
    assert.deepEqual([...seen.states].sort(), [
      "blocked",
      "half-made",
      "missing",
      "outgrown",
      "overtaken",
      "restored",
      "saved",
      "serving",
    ]);
    assert.deepEqual([...seen.ends].sort(), ["done", "given-up", "stopped", undefined]);
  });
});
