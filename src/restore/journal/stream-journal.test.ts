import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import {
  FakeServer,
  second,
  skipSystemSleeps,
  streamInfo,
  timedOut,
  withState,
} from "../../../test/support/swap-model/fake-server.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { interimNames } from "../../jetstream/restore-leftovers.ts";
import { StreamJournal } from "./stream-journal.ts";
import type { StreamLine } from "./stream-line.ts";

beforeEach(skipSystemSleeps);
afterEach(() => mock.reset());

/** Classifies "S" after a run that began at second 500 to create it with 20 messages. */
async function classify(server: FakeServer, ...changes: Partial<StreamLine>[]): Promise<string> {
  const ends = { lastSequence: 20, streamLastSequence: 20, lastTime: null };
  const lines = changes.map(
    (change): StreamLine => ({
      stream: "BACKUP",
      as: "S",
      state: "creating",
      consumers: 0,
      settleConfig: false,
      ...ends,
      ...change,
    }),
  );
  const journal = await StreamJournal.open(server.context, server.api, [{ since: second(500), lines }], undefined);
  await journal.settle(server.session);
  assert.deepEqual(server.writes, []);
  if (journal.leftovers.has("S")) return "leftover";
  return journal.finished.get("BACKUP") === "S" ? "finished" : "foreign";
}

describe("the stream of an interrupted run", () => {
  const complete = streamInfo({}, 20);
  const finished = { state: "finished", lastTime: second(120) } as const;
  const inherited = { ...finished, inherited: { messages: 20, lastSequence: 20 } };
  const cases: Record<string, readonly [StreamInfo, Partial<StreamLine>, string]> = {
    "has all messages": [complete, {}, "finished"],
    "lacks a message": [streamInfo({}, 19), {}, "leftover"],
    "lacks a consumer": [complete, { consumers: 1 }, "leftover"],
    "is still marked as partial": [streamInfo({ description: interimNames.description("a") }, 20, 600), {}, "leftover"],
    "still has a creation's marker": [streamInfo({ subjects: ["_RELIGHT.CREATING.a"] }, 20), {}, "leftover"],
    "has received a message since": [withState(streamInfo(), { last_ts: second(500) }), {}, "foreign"],
    "has one new message": [streamInfo({}, 1, 600), {}, "foreign"],
    "has enough messages, but new ones": [streamInfo({}, 20, 600), {}, "foreign"],
    "is empty": [streamInfo({}, 0), {}, "leftover"],
    "is empty after an atomic restore": [streamInfo({}, 0), { isAtomic: true }, "foreign"],
    "was restored empty without its consumer": [
      withState(complete, { messages: 0 }),
      { isAtomic: true, consumers: 1 },
      "leftover",
    ],
    "was to be replaced": [complete, { state: "replacing", lastTime: second(120) }, "foreign"],
    "was recorded as finished": [complete, finished, "finished"],
    "was finished, and is shorter now": [streamInfo(), finished, "foreign"],
    "was finished, and has other messages now": [streamInfo({}, 20, 200), finished, "foreign"],
    "is intact since an ended restore": [complete, inherited, "finished"],
    "has lost a message since an ended restore": [withState(complete, { messages: 19 }), inherited, "foreign"],
  };
  for (const [name, [live, line, expected]] of Object.entries(cases)) {
    it(`is ${expected} if it ${name}`, async () =>
      assert.equal(await classify(new FakeServer().put(live), {}, line), expected));
  }

  it("is finished if its transfer completes during the wait", async () => {
    const server = new FakeServer().put(streamInfo());
    assert.equal(
      await classify(
        server.on("STREAM.INFO.S", () => (server.clock.time >= 1_006_000 ? server.put(complete).get() : undefined)),
        {},
      ),
      "finished",
    );
  });

  it("is a leftover if only its name exists, but not if it fails to respond", async () => {
    const listed = () => new FakeServer({ isCluster: true }).on("STREAM.NAMES", () => ({ total: 1, streams: ["S"] }));
    assert.equal(await classify(listed(), {}), "leftover");
    assert.equal(await classify(listed().fail("STREAM.INFO.S", timedOut()), {}), "foreign");
  });
});
