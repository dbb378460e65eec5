import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { classifyWorkers, isAwaited, type SeenWorkers } from "./classify-workers.ts";

const seen = (given: Partial<SeenWorkers>): SeenWorkers => ({
  name: "work",
  pullsBefore: 1,
  cutOff: 0,
  pullsAfter: 0,
  isActive: false,
  isPaused: false,
  ...given,
});
const atTheEnd = (all: readonly SeenWorkers[]) => classifyWorkers(all, { isTimeUp: true });
const faultsOf = (given: Partial<SeenWorkers>): string =>
  atTheEnd([seen(given)])
    .faults.map(({ text, hint }) => `${text}. ${hint}`)
    .join("\n");

describe("what a swap says about workers", () => {
  it("MG-56: a waiting pull whose worker stays away is a fault of its own consumer", () => {
    const { faults, notes } = atTheEnd([seen({ name: "tasks" }), seen({ isActive: true })]);
    assert.deepEqual(faults, [
      {
        text: 'no client resumed reading from consumer "tasks" within a minute',
        hint: "Restart the consumer's clients. Some clients exit or hang when their pull requests are interrupted.",
      },
    ]);
    assert.deepEqual(notes, ['a client resumed reading from consumer "work"']);
  });

  it("MG-56: the only worker is back once it pulls or gets a message, and the note says what is unknown", () => {
    for (const pullsAfter of [0, 1]) {
      const { faults, notes } = atTheEnd([seen({ cutOff: 1, pullsAfter, isActive: true })]);
      assert.deepEqual(faults, []);
      assert.match(notes.join(), /were interrupted; at least one client resumed, but check any others/);
    }
  });

  it("MG-57: a worker that is back hides none that hangs", () => {
    const some = /some clients may not have resumed. Restart all clients/;
    // The pull of the healthy worker has ended in the hold.
    assert.match(faultsOf({ pullsBefore: 2, cutOff: 1, pullsAfter: 1, isActive: true }), some);
    // Deliveries do not say to whom they went.
    assert.match(faultsOf({ pullsBefore: 2, cutOff: 2, isActive: true }), some);
    assert.equal(faultsOf({ pullsBefore: 3, cutOff: 2, pullsAfter: 3, isActive: true }), "");
  });

  it("MG-58: neither a worker that had no pull waiting nor a paused consumer is awaited, or a fault", () => {
    const all = [
      seen({ name: "polls", pullsBefore: 0 }),
      seen({ name: "rests", isPaused: true, cutOff: 1 }),
      seen({ pullsBefore: 5, pullsAfter: 1, isActive: true }),
    ];
    assert.deepEqual(all.filter(isAwaited), []);
    const { faults, notes } = atTheEnd(all);
    assert.deepEqual(
      { faults, notes },
      {
        faults: [],
        notes: [
          'a client resumed reading from consumer "work"',
          'no client of consumer "polls" has resumed yet; check again in a minute',
          'did not wait for clients of paused consumer "rests"',
        ],
      },
    );
  });

  it("MG-58: a wait that was cut short finds no fault", () => {
    const { faults, notes } = classifyWorkers([seen({ cutOff: 1 })], { isTimeUp: false });
    assert.deepEqual(faults, []);
    assert.match(notes.join(), /^could not confirm that clients of consumer "work" resumed/);
  });
});
