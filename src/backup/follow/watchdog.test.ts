import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RelightError } from "../../errors.ts";
import { type Lagging, type Stall, unexplained, Watchdog } from "./watchdog.ts";

const lagging = (stream: string, error: RelightError, isSlow = false): Lagging => ({
  account: "A",
  stream,
  cause: () => error,
  isSlow,
});
const timeout = (stream: string): RelightError =>
  new RelightError("TIMEOUT", `${stream} was not answered`, { context: { subject: stream } });
const refused = new RelightError("AUTH_FAILED", "the credentials expired");
const brief = ({ streams, since, cause }: Stall): string =>
  `${streams.map(({ stream }) => stream).join("+")} ${since} ${cause.code}`;

/** Returns the news of some looks, each with the number of its look. */
function looker(dog = new Watchdog()): (count: number, ...unmoved: Lagging[]) => string[] {
  let second = 0;
  dog.look([], "0");
  return (count, ...unmoved) =>
    Array.from({ length: count }, () => {
      const { began, ended } = dog.look(unmoved, String(++second));
      return [
        ...began.map((one) => `${second}: ${brief(one)}`),
        ...ended.map((one) => `${second}: over ${brief(one)}`),
      ];
    }).flat();
}

describe("the watchdog", () => {
  it("FO-22: tells streams with one cause together and once, again with a new cause, and their end once", () => {
    const look = looker();
    assert.deepEqual(look(20, lagging("X", timeout("X")), lagging("Y", timeout("Y"))), ["10: X+Y 0 TIMEOUT"]);
    assert.deepEqual(look(2, lagging("X", refused), lagging("Y", refused)), ["21: X+Y 0 AUTH_FAILED"]);
    assert.deepEqual(look(2, lagging("X", timeout("X"))), []);
    assert.deepEqual(look(2), ["25: over X+Y 0 AUTH_FAILED"]);
  });

  it("keeps the last cause while a stream recovers from it, and only then calls the stall unexplained", () => {
    const dog = new Watchdog();
    const look = looker(dog);
    const unknown = lagging("X", new RelightError(unexplained, "unknown cause"));
    assert.deepEqual([...look(8, lagging("X", timeout("X"))), ...look(9, unknown)], ["10: X 0 TIMEOUT"]);
    assert.deepEqual(dog.stalls.map(brief), ["X 0 TIMEOUT"]);
    assert.deepEqual(look(2, unknown), [`18: X 0 ${unexplained}`]);
  });

  it("keeps the cause of a stream that has recovered since the last look", () => {
    const dog = new Watchdog();
    let error = timeout("X");
    looker(dog)(10, { account: "A", stream: "X", cause: () => error });
    error = new RelightError(unexplained, "unknown cause");
    assert.deepEqual(dog.suspects.map(brief), ["X 0 TIMEOUT"]);
  });

  it("begins to count anew with each move, and gives a snapshot longer", () => {
    const dog = new Watchdog();
    const look = looker(dog);
    assert.deepEqual([...look(9, lagging("X", refused)), ...look(1), ...look(9, lagging("X", refused))], []);
    assert.deepEqual([dog.stalls, dog.suspects.map(brief)], [[], ["X 10 AUTH_FAILED"]]);
    assert.deepEqual(look(30, lagging("Y", refused, true)), ["49: Y 19 AUTH_FAILED"]);
    assert.deepEqual(dog.stalls.map(brief), ["Y 19 AUTH_FAILED"]);
  });
});
