import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { judgeWorkers, type SeenWorkers } from "./judge-workers.ts";

const seen = (given: Partial<SeenWorkers>): SeenWorkers => ({
  name: "work",
  pullsBefore: 1,
  cutOff: 0,
  wasHeld: true,
  pullsAfter: 0,
  isActive: false,
  ...given,
});
const faultsOf = (given: Partial<SeenWorkers>): string =>
  judgeWorkers([seen(given)])
    .faults.map(({ text, hint }) => `${text}. ${hint}`)
    .join("\n");

describe("what a swap says about workers", () => {
  it("MG-56: a pull that has outlasted the hold is a fault of its own consumer", () => {
    const { faults, notes } = judgeWorkers([seen({ name: "tasks", cutOff: 1 }), seen({ isActive: true })]);
    assert.deepEqual(faults, [
      {
        text: 'the swap cut off 1 pull of consumer "tasks", and no worker is back',
        hint: "Restart its workers. They can hang until their pulls time out, or for good.",
      },
    ]);
    assert.deepEqual(notes, ['a worker is back at consumer "work"']);
  });

  it("MG-56: the only worker is back once it pulls or gets a message, and the note says what is unknown", () => {
    for (const pullsAfter of [0, 1]) {
      const { faults, notes } = judgeWorkers([seen({ cutOff: 1, pullsAfter, isActive: true })]);
      assert.deepEqual(faults, []);
      assert.match(notes.join(), /were cut off; a worker is back, but if there are several, check each/);
    }
  });

  it("MG-57: a worker that is back hides none that hangs", () => {
    const some = /not all workers were seen to return. Restart all its workers/;
    // The pull of the healthy worker has ended in the hold.
    assert.match(faultsOf({ pullsBefore: 2, cutOff: 1, pullsAfter: 1, isActive: true }), some);
    // Busy workers had no pull waiting when the hold began.
    assert.match(faultsOf({ pullsBefore: 0, cutOff: 2, pullsAfter: 1, isActive: true }), some);
    // Deliveries do not say to whom they went.
    assert.match(faultsOf({ pullsBefore: 2, cutOff: 2, isActive: true }), some);
    assert.equal(faultsOf({ pullsBefore: 3, cutOff: 2, pullsAfter: 3, isActive: true }), "");
  });

  it("MG-58: workers whose pulls have ended hear of no restart, also if they are not back yet", () => {
    const all = [seen({ name: "c" }), seen({ name: "b" }), seen({ pullsBefore: 5, pullsAfter: 1, isActive: true })];
    assert.deepEqual(judgeWorkers(all), {
      faults: [],
      notes: [
        'a worker is back at consumer "work"',
        'no worker is back yet at consumers "b" and "c"; check again in a minute',
      ],
    });
  });

  it("only warns of a pull that had no time to end, because most clients return from that", () => {
    const { faults, notes } = judgeWorkers([seen({ cutOff: 1, wasHeld: false })]);
    assert.deepEqual(faults, []);
    assert.match(notes.join(), /"work" were cut off; restart the workers that take no messages within a minute/);
  });
});
