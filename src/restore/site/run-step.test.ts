import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MergeScene } from "../../../test/support/memory-jetstream/merge-scene.ts";
import { RelightError } from "../../errors.ts";
import { observeTarget } from "../plan/observe-target.ts";
import { failedOutcome, runStep, type StreamOutcome } from "./run-step.ts";
import type { SiteRun } from "./site-run.ts";
import type { SiteStream } from "./site-streams.ts";

const restored: StreamOutcome = { status: "restored", messages: 1, notes: [] };
const skipped: StreamOutcome = { ...restored, status: "skipped" };
const nameTaken = failedOutcome(new RelightError("STREAM_EXISTS", "exists"));
const damaged = failedOutcome(new RelightError("ARCHIVE_DAMAGED", "damaged"));

interface Scenario {
  readonly ifExists: "fail" | "merge";
  /** The outcome of the copy's second origin. Its first one was restored. */
  readonly origin: StreamOutcome | undefined;
  readonly isCertain?: boolean;
  readonly copyState?: "missing" | "live" | "being merged" | "deleted by its origin's merge";
}

/** Runs the step of a copy, and returns its status or error. A refused step must leave the server unchanged. */
async function restoreCopy({ ifExists, origin, isCertain = true, copyState = "missing" }: Scenario): Promise<string> {
  const scene = new MergeScene();
  const { server, repository } = scene;
  scene.publish(2);
  const entry = await scene.backUp();
  if (copyState === "live") scene.stream.purge();
  else server.streams.clear();

  const outcomes = new Map<SiteStream, StreamOutcome | undefined>();
  const origins = Object.entries({ FIRST: restored, SECOND: origin }).map(([name, outcome]) => {
    const stream = { name } as SiteStream;
    outcomes.set(stream, outcome);
    return { origin: stream, source: { name }, isCertain };
  });
  const names = { account: "APP", stream: "ORDERS", name: "APP/ORDERS" };
  const copy = { ...names, states: [{ entry }], origins, copies: [] } as unknown as SiteStream;
  const run = {
    options: { repository, tool: "test" },
    choices: { ifExists },
    takenAway: new Map(copyState === "deleted by its origin's merge" ? [[copy, "snapshot"]] : []),
    isMerging: () => copyState === "being merged",
    openWhenReady: async () => server.session,
    observeSettled: () => observeTarget(server.session),
    backedUp: () => ({ stream: "ORDERS" }),
    sourceOf: () => scene.source(entry),
  } as unknown as SiteRun;
  await runStep(
    run,
    { streams: [copy], parallel: 1 },
    {
      outcomeOf: (stream) => outcomes.get(stream),
      settle: (stream, outcome) => outcomes.set(stream, outcome),
      report: () => {},
      onEvent: () => {},
    },
  );

  const { status, error } = outcomes.get(copy) ?? assert.fail("no outcome");
  if (!error) return status;
  assert.deepEqual(server.changes, []);
  assert.equal(server.streams.has("ORDERS"), copyState === "live");
  return `${error.code}: ${error.message}`;
}

describe("creating a copy", () => {
  it("is refused if a different stream has the name of any origin", async () => {
    assert.match(
      await restoreCopy({ ifExists: "fail", origin: nameTaken }),
      /^RESTORE_REFUSED: .*origin SECOND already exists/,
    );
  });

  it("continues after another failure, or if that stream may not be its origin", async () => {
    assert.equal(await restoreCopy({ ifExists: "fail", origin: damaged }), "restored");
    assert.equal(await restoreCopy({ ifExists: "fail", origin: nameTaken, isCertain: false }), "restored");
  });
});

describe("merging a copy", () => {
  for (const copyState of ["live", "being merged", "deleted by its origin's merge"] as const) {
    it(`is refused if the copy is ${copyState} and any possible origin has failed`, async () => {
      const outcome = await restoreCopy({ ifExists: "merge", origin: damaged, isCertain: false, copyState });
      assert.match(outcome, /^RESTORE_REFUSED: .*until its origin SECOND is restored/);
    });
  }

  it("continues if the copy is missing, or no origin has failed", async () => {
    assert.equal(await restoreCopy({ ifExists: "merge", origin: damaged }), "restored");
    assert.equal(await restoreCopy({ ifExists: "merge", origin: skipped, copyState: "live" }), "restored");
  });
});
