import assert from "node:assert/strict";
import { afterEach, describe, it, mock } from "node:test";
import {
  failWith,
  givenUpOne,
  pendingOne,
  type ScriptedConnection,
  scriptStep,
  streamStep,
} from "../../../../test/support/scripted-steps.ts";
import {
  backup,
  before,
  mirrorOf,
  now,
  remembered,
  replicated,
  type Situation,
  three,
  unanswered,
  whole,
} from "../../../../test/support/sketch-situation.ts";
import type { ErrorCode, RelightError } from "../../../errors.ts";
import { SafetyBackups } from "../../../restore/journal/safety/safety-backups.ts";
import type { StepDraft } from "../../plan/make-step.ts";
import type { ObservedConsumer } from "../../state/cluster-state.ts";
import type { LedgerStream } from "../../state/ledger.ts";
import { deleteStub } from "./delete-stub.ts";
import { RecoverySafety } from "./recovery-safety.ts";

const backupEnd = before(60_000);
const trace = { messages: 500, firstSeq: 1, lastSeq: 500, firstTime: before(90_000), lastTime: backupEnd };
const interruptedRestore = { arguments: { lastSeq: 500 } };
const discard = { givesUp: [{ ...givenUpOne, backup: null }] };
const leaderless = { streams: [unanswered("ONE")] };
const messages = (count: number, last_ts = now) => ({ messages: count, last_seq: count, last_ts });

interface Stub {
  readonly step?: Partial<StepDraft>;
  readonly situation?: Partial<Situation>;
  readonly state?: object;
  readonly config?: object;
  readonly cluster?: object;
  readonly handlers?: ScriptedConnection["handlers"];
}

function scriptStub(stub: Stub) {
  const { server, context } = scriptStep(streamStep("delete-stub", "ONE", { givesUp: [givenUpOne], ...stub.step }), {
    streams: [replicated("ONE", ["+n1"], "n1", { lastSeq: 0 })],
    backups: [backup("ONE", 900, { path: "other", trace: { ...trace, lastTime: now } }), backup("ONE", 500, { trace })],
    ...stub.situation,
  });
  const info = {
    created: before(10_000),
    config: { name: "ONE", subjects: ["one"], ...stub.config } as object,
    state: { ...messages(0), bytes: 0, first_seq: 1, first_ts: before(90_000), consumer_count: 0, ...stub.state },
    cluster: stub.cluster ?? { leader: "n1" },
  };
  const isDeleted = (): boolean => server.subjects.includes("STREAM.DELETE.ONE");
  server.handlers["STREAM.INFO.ONE"] = () => (isDeleted() ? failWith("STREAM_NOT_FOUND")() : info);
  server.handlers["STREAM.UPDATE.ONE"] = (config) => Object.assign(info, { config });
  server.handlers["CONSUMER.LIST"] = () => ({ total: 0, consumers: [] });
  Object.assign(server.handlers, stub.handlers);
  return { server, context, info, isDeleted };
}

/** "deleted", "saved first", or the error code. Safety backups fail here, so a stream that needs one must survive. */
async function outcomeOf({ context, isDeleted }: ReturnType<typeof scriptStub>): Promise<string> {
  const save = mock.method(SafetyBackups.prototype, "save", failWith("FILE_SYSTEM"));
  const code = await deleteStub(context).then(
    () => undefined,
    (error: RelightError) => error.code ?? error.stack,
  );
  assert.equal(isDeleted(), code === undefined);
  return save.mock.callCount() > 0 ? "saved first" : (code ?? "deleted");
}

const infoFails = (code: ErrorCode) => ({ "STREAM.INFO.ONE": failWith(code) });
const withConsumer = {
  streams: [
    replicated("ONE", ["+n1"], "n1", {
      lastSeq: 0,
      consumers: [{ name: "work", durable: true, peers: [] } as unknown as ObservedConsumer],
    }),
  ],
};
const damagedMirror = [
  mirrorOf(
    "ORIGIN",
    replicated("ONE", ["+n1"], "n1", { state: { messages: 26, bytes: 1, firstSeq: 1, lastSeq: 1, deleted: 0 } }),
  ),
];
const unopened = { subjects: ["_RELIGHT.RESTORED.one"] };

const cases: Record<string, Record<string, Stub>> = {
  deleted: {
    "an empty stub": {},
    "an empty stub that refuses updates": { handlers: { "STREAM.UPDATE.ONE": failWith("API_ERROR") } },
    "an empty stub without a leader": { cluster: {}, handlers: { "STREAM.UPDATE.ONE": failWith("TIMEOUT") } },
    "an empty stub whose backup is unknown": { situation: { backups: [] } },
    "an empty stub that the probe missed": { situation: { streams: [] } },
    "a stub with the backup's consumers": {
      state: { consumer_count: 1 },
      situation: { ...withConsumer, backups: [backup("ONE", 500, { consumers: [{ name: "work", ackFloor: 0 }] })] },
    },
    "a partial restore": { step: interruptedRestore, state: messages(300, before(70_000)) },
    "a restore that ends exactly with its backup": { step: interruptedRestore, state: messages(500, backupEnd) },
    "a restore that was never opened": { step: interruptedRestore, state: messages(501), config: unopened },
    "a name without a stream": {
      handlers: { ...infoFails("STREAM_NOT_FOUND"), "STREAM.DELETE": failWith("STREAM_NOT_FOUND") },
    },
    "a leaderless stream that times out": { situation: leaderless, handlers: infoFails("TIMEOUT") },
    "a leaderless stream without responders": { situation: leaderless, handlers: infoFails("JETSTREAM_UNAVAILABLE") },
    "a discarded stream that is offline": {
      step: discard,
      situation: leaderless,
      handlers: infoFails("STREAM_OFFLINE"),
    },
    "a damaged mirror with --allow-loss": {
      state: messages(1),
      situation: { streams: damagedMirror, words: { released: ["APP/ONE"] } },
    },
  },
  "saved first": {
    "new messages that reuse the backup's sequences": {
      step: interruptedRestore,
      state: messages(300, before(59_999)),
    },
    "old timestamps beyond the backup's last sequence": { step: interruptedRestore, state: messages(501, backupEnd) },
    "a partial restore of a backup without timestamps": {
      step: interruptedRestore,
      state: messages(300, backupEnd),
      situation: { backups: [backup("ONE")] },
    },
    "an old message in a stream named by --restore": {
      state: messages(1, backupEnd),
      situation: { words: { restore: ["APP/ONE"] } },
    },
    "a message that arrived while a restore was pending": {
      state: messages(1),
      situation: { memory: [remembered("ONE", ["n1"], { owed: pendingOne })] },
    },
    "a consumer created after the probe": { state: { consumer_count: 1 } },
    "a consumer that the backup lacks": { state: { consumer_count: 1 }, situation: withConsumer },
  },
  PLAN_OUTDATED: {
    "an unexpected message": { state: messages(1) },
    "an unexpected message on a leaderless replica": { state: messages(1), cluster: {} },
    "an unopened stream of another restore": { state: messages(1), config: unopened },
    "--restore of other streams": { state: messages(1), situation: { words: { restore: ["APP/ON", "OTHER/ONE"] } } },
    "--allow-loss of an undamaged stream": { state: messages(1), situation: { words: { released: ["APP/ONE"] } } },
    "a damaged mirror without --allow-loss": {
      state: messages(1),
      situation: { streams: damagedMirror, words: { released: ["OTHER/ONE"] } },
    },
    "a discarded stream that responds again": { step: discard, situation: leaderless },
  },
  BACKUP_NOT_FOUND: {
    "an earlier safety snapshot that is inaccessible": {
      situation: { memory: [remembered("ONE", ["n1"], { owed: { ...pendingOne, snapshot: "S1" } })] },
    },
  },
  TIMEOUT: { "a stream with a leader that times out": { handlers: infoFails("TIMEOUT") } },
  PERMISSION_DENIED: {
    "a stream that cannot be read": { situation: leaderless, handlers: infoFails("PERMISSION_DENIED") },
  },
  CONNECTION_LOST: { "a lost connection": { situation: leaderless, handlers: infoFails("CONNECTION_LOST") } },
  API_ERROR: { "a server error": { situation: leaderless, handlers: infoFails("API_ERROR") } },
};

describe("the guards before a stub is deleted", () => {
  afterEach(() => mock.reset());

  for (const [outcome, stubs] of Object.entries(cases)) {
    for (const [name, stub] of Object.entries(stubs)) {
      it(`${name}: ${outcome}`, async () => assert.equal(await outcomeOf(scriptStub(stub)), outcome));
    }
  }

  it("save a message that arrives just before publishers are blocked", async () => {
    const stub = scriptStub({});
    stub.server.handlers["STREAM.UPDATE.ONE"] = (config) =>
      Object.assign(stub.info, { config, state: { ...stub.info.state, ...messages(1) } });
    assert.equal(await outcomeOf(stub), "saved first");
  });

  it("close the journal entry only of a mirror that has nothing to merge", async () => {
    const mirror = { mirror: { name: "ORIGIN" }, subjects: undefined };
    const handlers = { "STREAM.INFO.ORIGIN": failWith("STREAM_NOT_FOUND") };
    for (const [config, hasNoted, ends] of [
      [mirror, false, 1],
      [mirror, true, 0],
      [{}, false, 0],
    ] as const) {
      const end = mock.method(RecoverySafety.prototype, "end");
      mock.getter(RecoverySafety.prototype, "hasNoted", () => hasNoted);
      const { evidence } = await deleteStub(scriptStub({ config, handlers }).context);
      assert.equal(end.mock.callCount(), ends);
      assert.deepEqual(evidence, ["the stream contained 0 messages (last sequence 0)", "the stream was deleted"]);
      mock.reset();
    }
  });

  it("stop a cancelled run", async () => {
    const stub = scriptStub({});
    assert.equal(await outcomeOf({ ...stub, context: { ...stub.context, signal: AbortSignal.abort() } }), "CANCELLED");
  });

  it("say what was deleted", async () => {
    const evidence = async (stub: Stub) => (await deleteStub(scriptStub(stub).context)).evidence.join();
    const handlers = { ...infoFails("STREAM_NOT_FOUND"), "STREAM.DELETE": failWith("STREAM_NOT_FOUND") };
    assert.match(await evidence({ cluster: {} }), /contained 0 messages.*DELETE.ONE succeeded/);
    assert.match(await evidence({ handlers }), /did not respond.*already deleted/);
  });

  it("report a deletion that the server refuses", async () => {
    const { context } = scriptStub({ cluster: {}, handlers: { "STREAM.DELETE": failWith("API_ERROR") } });
    await assert.rejects(deleteStub(context), { code: "API_ERROR" });
  });

  it("first make an intact interest origin retain messages, if the stream will be restored", async () => {
    const requests = async (
      step: Partial<StepDraft>,
      origin = whole("ORIGIN"),
      memory: readonly LedgerStream[] = [],
    ) => {
      const { context, server } = scriptStub({
        step,
        situation: {
          streams: [origin],
          memory: [remembered("ONE", ["n1"], { origins: ["ORIGIN", "UNKNOWN"] }), ...memory],
        },
        handlers: {
          ...infoFails("STREAM_NOT_FOUND"),
          "STREAM.INFO.ORIGIN": () => ({ config: { name: "ORIGIN", retention: "interest" } }),
        },
      });
      await deleteStub(context);
      return server.subjects.map((subject) => subject.split(".", 3).join("."));
    };
    assert.deepEqual(await requests({}), ["CONSUMER.CREATE.ORIGIN", "STREAM.DELETE.ONE"]);
    assert.deepEqual(await requests(discard), ["STREAM.DELETE.ONE"]);
    assert.deepEqual(await requests({}, unanswered("ORIGIN")), ["STREAM.DELETE.ONE"]);
    assert.deepEqual(await requests({}, whole("ORIGIN"), [remembered("ORIGIN", three, { owed: pendingOne })]), [
      "STREAM.DELETE.ONE",
    ]);
  });
});
