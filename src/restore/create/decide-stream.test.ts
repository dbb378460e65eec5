import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { SketchServer, sketchStream } from "../../../test/support/sketch-server.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { interimNames } from "../../jetstream/restore-leftovers.ts";
import { setAside, withCreationMark } from "../../jetstream/set-aside-config.ts";
import type { Verdict } from "../../source/evaluate-stream.ts";
import { systemClock } from "../../system/clock.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { type BackedUpStream, type Decision, decideStream, type RunState } from "./decide-stream.ts";

const at = (ms: number): string => new Date(ms).toISOString();
const id = "a".repeat(22);
const config: StreamConfig = { name: "S", subjects: ["s", "t"] };
const lastTimeMs = 5_000;

/** Its last message is that of the backup. */
const unused = (changes: Partial<StreamConfig> = {}): StreamInfo =>
  sketchStream({ messages: 3, last_ts: at(lastTimeMs) }, { ...config, ...changes });
const used = (changes: Partial<StreamConfig> = {}): StreamInfo =>
  sketchStream({ messages: 3, last_ts: at(lastTimeMs + 1) }, { ...config, ...changes });

interface Scene extends Partial<RunState>, Partial<Pick<BackedUpStream, "backup" | "isMerging">> {
  readonly name?: string;
  readonly stream?: StreamInfo;
  readonly others?: readonly StreamInfo[];
  /** The account lists the name among those that do not answer. */
  readonly listedOn?: SketchServer;
  /** Without one, reading the backup fails the test. */
  readonly verdict?: Verdict;
}

function decide(scene: Scene): Promise<Decision> {
  const {
    name = "S",
    stream,
    others = [],
    listedOn,
    verdict,
    ifExists = "fail",
    isContinued = false,
    ...given
  } = scene;
  const streams = stream ? [...others, stream] : others;
  const target = { streams, missing: listedOn ? ["S"] : ["OTHER"] } as unknown as RestoreTarget;
  const judge = async (): Promise<Verdict> => verdict ?? assert.fail("the backup was read");
  const wanted = { stream: name, backup: { config, lastTime: at(lastTimeMs) }, isMerging: false, judge, ...given };
  const { session } = listedOn ?? new SketchServer({ stream, isClustered: true });
  return decideStream(session, target, wanted, { ifExists, isContinued });
}

async function assertDecisions(cases: Record<string, readonly [Scene, string]>): Promise<void> {
  for (const [name, [scene, expected]] of Object.entries(cases)) {
    const { action, leftovers = [], refusal, warning } = await decide(scene);
    const parts = [leftovers.length > 0 && `delete ${leftovers}`, action, refusal?.code, warning && "warn"];
    assert.equal(parts.filter(Boolean).join(", "), expected, name);
  }
}

beforeEach(() => void mock.method(systemClock, "sleep", async () => {}));
afterEach(() => mock.reset());

describe("a stream of a run without a journal", () => {
  const halfMade = { description: interimNames.description(id) };

  it("is restored if its name is free, and left to a merge that has begun", async () => {
    await assertDecisions({
      free: [{}, "create"],
      "free, and a merge is wanted": [{ ifExists: "merge" }, "merge"],
      "a merge has begun": [{ stream: unused(halfMade), isMerging: true }, "merge"],
    });
  });

  it("takes a name without a stream only after an interrupted run", async () => {
    const listedOn = new SketchServer({ hasStub: true, isClustered: true });
    await assertDecisions({
      "a new run": [{ listedOn }, "refuse, bare-name"],
      "a merge": [{ listedOn, ifExists: "merge" }, "merge"],
      continued: [{ listedOn, isContinued: true }, "delete S, create"],
      "it has answered after all": [{ listedOn, stream: used(), isContinued: true, verdict: "back" }, "back"],
    });
  });

  it("takes no name of a stream that does not answer", async () => {
    const unreachable = new SketchServer({ hasStub: true, isClustered: true, onRequest: () => assert.fail("timeout") });
    for (const listedOn of [unreachable, new SketchServer({ stream: used(), isClustered: true })])
      await assert.rejects(decide({ listedOn, isContinued: true }), {
        code: "STREAM_OFFLINE",
        hint: /relight cluster status/,
      });
  });

  it("replaces what a killed creation has left closed", async () => {
    const stream = used(withCreationMark(setAside(config, "restored"), "mark"));
    await assertDecisions({
      plain: [{ stream }, "delete S, create"],
      "a merge sees to that itself": [{ stream, ifExists: "merge" }, "merge"],
    });
  });

  it("replaces a half-made stream only if no publisher has used it", async () => {
    const verdict = "partial";
    const empty = sketchStream({ last_ts: at(lastTimeMs + 1) }, halfMade);
    const { subjects: _, ...withoutSubjects } = config;
    await assertDecisions({
      unused: [{ stream: unused(halfMade), verdict }, "delete S, create"],
      empty: [{ stream: empty, verdict }, "delete S, create"],
      used: [{ stream: used(halfMade), verdict }, "refuse, half-made"],
      "used, in a continued merge": [
        { stream: used(halfMade), verdict, isContinued: true, ifExists: "merge" },
        "refuse, half-made",
      ],
      "used on one of the subjects": [
        { stream: used({ ...halfMade, subjects: ["t", "u"] }), verdict },
        "refuse, half-made",
      ],
      "the backup has no time": [
        { stream: unused(halfMade), verdict, backup: { config, lastTime: null } },
        "refuse, half-made",
      ],
      "publishers cannot reach it": [{ stream: used({ ...halfMade, subjects: ["u"] }) }, "delete S, create"],
      "it has no subjects": [
        { stream: { ...used(), config: { ...withoutSubjects, ...halfMade } } },
        "delete S, create",
      ],
      "the backup has none": [
        { stream: used(halfMade), backup: { config: withoutSubjects, lastTime: null } },
        "delete S, create",
      ],
      complete: [{ stream: used(halfMade), verdict: "back" }, "finish"],
      "complete and unused": [{ stream: unused(halfMade), verdict: "back" }, "finish"],
    });
  });

  it("says how to remove a half-made stream that it refuses", async () => {
    const { refusal } = await decide({ stream: used(halfMade), verdict: "partial" });
    assert.match(refusal?.text ?? "", /is incomplete.*nats stream rm S /);
  });

  it("replaces a temporary stream that has its name", async () => {
    const name = interimNames.origin("T", id);
    const stream = used({ name, subjects: [interimNames.originSubject(id)] });
    await assertDecisions({ temporary: [{ name, stream }, `delete ${name}, create`] });
  });

  it("deletes no stream that is open, blocked or closed by a swap", async () => {
    for (const stream of [unused(), unused(setAside(config, "blocked")), unused(setAside(config, "restored"))]) {
      await assertDecisions({
        back: [{ stream, verdict: "back" }, "back"],
        unproven: [{ stream, verdict: "unproven" }, "back, warn"],
        other: [{ stream, verdict: "other" }, "refuse, exists"],
        "other, in a continued run": [{ stream, verdict: "other", isContinued: true }, "refuse, exists"],
        "other, and its backup cannot be read": [{ stream, verdict: "other", backup: undefined }, "refuse, exists"],
        "other, to be skipped": [{ stream, verdict: "other", ifExists: "skip" }, "skip"],
        partial: [{ stream, verdict: "partial" }, "refuse, exists"],
        "partial, in a continued run": [{ stream, verdict: "partial", isContinued: true }, "merge"],
        "a merge is wanted": [{ stream, ifExists: "merge" }, "merge"],
      });
    }
  });

  it("replaces a stream that a cluster will never start, if an interrupted run has left it unused", async () => {
    const abandoned = (info: StreamInfo): StreamInfo => ({ ...info, cluster: { leader: "n1" } });
    const stream = abandoned(unused({ num_replicas: 3 }));
    const verdict = "other" as const;
    await assertDecisions({
      continued: [{ stream, isContinued: true }, "delete S, create"],
      "a new run": [{ stream, verdict }, "refuse, exists"],
      used: [{ stream: abandoned(used({ num_replicas: 3 })), isContinued: true, verdict }, "refuse, exists"],
    });
  });

  it("has its own temporary streams deleted, and no others", async () => {
    const own = interimNames.origin("S", id);
    const foreign = interimNames.origin("T", id);
    const others = [own, foreign].map((name) => sketchStream({}, { name, subjects: [interimNames.originSubject(id)] }));
    await assertDecisions({
      free: [{ others }, `delete ${own}, create`],
      "half-made": [{ others, stream: unused(halfMade), verdict: "partial" }, `delete S,${own}, create`],
      complete: [{ others, stream: used(halfMade), verdict: "back" }, `delete ${own}, finish`],
      back: [{ others, stream: used(), verdict: "back" }, `delete ${own}, back`],
      refused: [{ others, stream: used(), verdict: "other" }, "refuse, exists"],
    });
  });
});
