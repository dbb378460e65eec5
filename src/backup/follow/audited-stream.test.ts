import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { TestClock } from "../../../test/support/test-clock.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import type { RepositoryBackup } from "../repository/backup-to-repository.ts";
import { AuditOutbox } from "./audit-outbox.ts";
import { AuditedStream } from "./audited-stream.ts";

interface Purge {
  readonly atMs: number;
  readonly messages: number;
  readonly user?: string;
  readonly server?: string;
}

function eventOf({ atMs, messages, user = "app" }: Purge): AuditEvent {
  const at = new Date(atMs).toISOString();
  return { kind: "purge", account: "APP", stream: "JOBS", at, receivedAt: at, messages, client: { user } };
}

const infoWith = (messages: number): StreamInfo =>
  ({ created: new Date(-60_000).toISOString(), state: { messages }, cluster: { leader: "n1" } }) as StreamInfo;

/** Plays purges of a stream that is left with `remaining` messages, and returns its checks. */
function play(purges: readonly Purge[], remaining: number | ((now: number) => number)) {
  const stream = new AuditedStream();
  const checks: { readonly atMs: number; readonly events: readonly AuditEvent[] }[] = [];
  const byTime = Map.groupBy(purges, ({ atMs }) => atMs);
  for (let now = 0; now < (purges.at(-1)?.atMs ?? 0) + 120_000; now += 50) {
    for (const purge of byTime.get(now) ?? []) stream.add(eventOf(purge), purge.server ?? "n1", now);
    if (stream.isDue(now))
      checks.push({
        atMs: now,
        events: stream.check(infoWith(typeof remaining === "number" ? remaining : remaining(now)), now),
      });
  }
  const records = checks.filter(({ events }) => events.length > 0);
  const events = records.flatMap((record) => record.events);
  return { checks, records, events, messages: events.reduce((sum, { messages = 0 }) => sum + messages, 0) };
}

const every = (stepMs: number, count: number, messages: number): Purge[] =>
  Array.from({ length: count }, (_, index) => ({ atMs: index * stepMs, messages }));

describe("the purges of one stream", () => {
  it("records a large purge within half a second, and no small one", () => {
    assert.deepEqual(play([{ atMs: 0, messages: 100 }], 900).records, [
      { atMs: 300, events: [eventOf({ atMs: 0, messages: 100 })] },
    ]);
    assert.deepEqual(play([{ atMs: 0, messages: 99 }], 901).records, []);
  });

  it("adds up a loop of small purges, from its first to its last", () => {
    const { records, events, messages } = play(every(100, 50, 100), 1_000_000);
    assert.equal(messages, 5_000);
    assert.equal(events[0]?.at, new Date(0).toISOString());
    assert.ok(records.length === 2 && (records[0]?.atMs ?? 0) <= 1_200);
    assert.equal(play(every(100, 14, 100), 1_000_000).messages, 1_400);
    assert.equal(play(every(3_000, 3, 400), 1_000_000).messages, 1_200);
  });

  it("does not take small purges for a large one because workers have drained the queue since", () => {
    const drained = (now: number): number => (now < 2_500 ? 200 : 0);
    assert.deepEqual(play(every(1_000, 3, 3), drained).records, []);
    assert.equal(play([...every(1_000, 2, 3), { atMs: 2_500, messages: 190 }], drained).records.length, 1);
  });

  it("does not date a large purge back to a routine one", () => {
    const accident = { atMs: 6_000, messages: 5_000, user: "deploy" };
    assert.deepEqual(play([{ atMs: 0, messages: 5 }, accident], 2_000).events, [eventOf(accident)]);
  });

  it("finds a purge that is large only because the stream has shrunk since the last check", () => {
    const stream = new AuditedStream();
    stream.add(eventOf({ atMs: 0, messages: 1 }), "n1", 0);
    assert.deepEqual(stream.check(infoWith(100_000), 300), []);
    stream.add(eventOf({ atMs: 4_000, messages: 500 }), "n1", 4_000);
    assert.ok(stream.isDue(5_300));
    assert.equal(stream.check(infoWith(0), 5_300).length, 1);
  });

  it("FO-29: limits the requests and records of a stream that is purged all the time", () => {
    const routine = play(every(100, 6_000, 5), 1_000_000);
    assert.ok(routine.records.length === 0 && routine.checks.length <= 121);
    const emptied = play(every(1_000, 600, 2_000), 0);
    assert.ok(emptied.checks.length <= 17);
    assert.equal(emptied.messages, 600 * 2_000);
  });

  it("ignores another server's stream of the same name", () => {
    assert.deepEqual(play([{ atMs: 0, messages: 5_000, server: "leaf" }], 0).records, []);
  });

  it("records a deletion only if the stream is gone or newer", () => {
    const deletion: AuditEvent = { ...eventOf({ atMs: 0, messages: 0 }), kind: "delete" };
    const recreated = { ...infoWith(0), created: new Date(100).toISOString() };
    const counts = ["gone" as const, recreated, infoWith(5)].map((state) => {
      const stream = new AuditedStream();
      stream.add(deletion, "n1", 0);
      return stream.check(state, 300).length;
    });
    assert.deepEqual(counts, [1, 1, 0]);
  });
});

it("the outbox retries with backoff, and keeps a stream waiting until a later backup has stored it", async () => {
  const clock = new TestClock();
  const written: AuditEvent[] = [];
  let attempts = 0;
  let warnings = 0;
  const outbox = new AuditOutbox({
    clock,
    write: async (events) => {
      attempts++;
      if (clock.time < 60_000) throw new Error("the store is down");
      written.push(...events);
    },
    onFailure: () => warnings++,
  });
  outbox.add([eventOf({ atMs: 0, messages: 1_000 })], { bytes: 0, isGone: false });
  while (clock.time < 80_000) {
    outbox.tick();
    await clock.advance(250);
  }
  assert.deepEqual([written.length, warnings], [1, 1]);
  assert.ok(attempts < 10);

  const backupWith = (status: string) =>
    ({
      results: [{ account: "APP", stream: "JOBS", status }],
      snapshot: { streams: [] },
    }) as unknown as RepositoryBackup;
  outbox.learn(backupWith("stored"), 0);
  outbox.learn(backupWith("failed"), clock.time);
  assert.equal(outbox.waiting[0]?.key, "APP/JOBS");
  outbox.learn(backupWith("stored"), clock.time);
  assert.deepEqual(outbox.waiting, []);
});
