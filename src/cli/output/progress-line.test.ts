import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { TestClock } from "../../../test/support/test-clock.ts";
import { ProgressLine, type ProgressState, renderProgress } from "./progress-line.ts";

const half: ProgressState = { label: "ORDERS", phase: "receiving", done: 50 * 2 ** 20, total: 100 * 2 ** 20 };

/** A terminal or a file that records what is written. */
function target(
  isTTY: boolean,
  columns = 100,
): { isTTY: boolean; columns: number; text: string; write(t: string): void } {
  return {
    isTTY,
    columns,
    text: "",
    write(text) {
      this.text += text;
    },
  };
}

describe("the progress bar", () => {
  it("shows label, phase, percentage, rate and time left", () => {
    assert.equal(
      renderProgress(half, 10 * 2 ** 20),
      "ORDERS  receiving  ██████████████░░░░░░░░░░░░░░  50%  10.0 MiB/s  5 s left",
    );
  });

  it("counts other things than bytes", () => {
    const packs = { label: "packs", phase: "deleting", done: 50, total: 100, counted: true };
    assert.match(renderProgress(packs, 9.5), / 50% {2}10\/s {2}6 s left$/);
  });

  it("shows no rate before it knows one, and no time left at the end", () => {
    assert.equal(renderProgress(half, 0), "ORDERS  receiving  ██████████████░░░░░░░░░░░░░░  50%");
    assert.match(renderProgress({ ...half, done: half.total }, 1024), /100% {2}1\.00 KiB\/s$/);
  });

  it("stays between 0% and 100% when the total is an estimate or zero", () => {
    assert.match(renderProgress({ ...half, done: half.total * 2 }, 0), / 100%$/);
    assert.match(renderProgress({ ...half, done: 0, total: 0 }, 0), / {3}0%$/);
  });

  it("keeps to one line of the terminal: a long name is shortened, not the bar", () => {
    const terminal = target(true, 60);
    const progress = new ProgressLine(terminal, { progress: true });
    progress.update({ ...half, label: "A_STREAM_WITH_A_NAME_THAT_IS_LONGER_THAN_THE_LINE" });
    const line = terminal.text.replace("\r", "").replace("\u001b[K", "");
    assert.ok(line.length < 60, line);
    assert.match(line, /^A_STREA… {2}receiving {2}█+░+ {2}50%$/);
  });

  it("redraws its line, and removes it when disposed of", () => {
    const terminal = target(true);
    const progress = new ProgressLine(terminal, { progress: true });
    progress.update(half);
    progress.update({ ...half, done: half.total });
    progress[Symbol.dispose]();
    progress.update(half);
    assert.equal(terminal.text.split("\r").length, 4);
    assert.ok(terminal.text.endsWith("\r\u001b[K"));
    assert.ok(!terminal.text.includes("\n"));
  });

  it("shows the sum of all streams that run at the same time", () => {
    const terminal = target(true);
    const progress = new ProgressLine(terminal, { progress: true, concurrent: true });
    progress.update({ ...half, label: "A" });
    progress.update({ ...half, label: "B", done: 0 });
    assert.match(terminal.text, /2 streams {2}receiving {2}█{7}░{21} {2}25%/);
    progress.finish("A");
    progress.update({ ...half, label: "B", done: 0 });
    assert.match(terminal.text, /B {2}receiving {2}░+ {3}0%[^\r]*$/);
  });

  it("shows one stream after the other when they run in sequence", () => {
    const terminal = target(true);
    const progress = new ProgressLine(terminal, { progress: true });
    progress.update({ ...half, label: "A" });
    progress.update({ ...half, label: "B" });
    assert.match(terminal.text, /\rB {2}receiving/);
  });

  it("has no escape codes without a terminal or with --no-progress, and writes a line every five seconds", async () => {
    const clock = new TestClock();
    for (const [out, progress] of [
      [target(false), true],
      [target(true), false],
    ] as const) {
      const line = new ProgressLine(out, { progress }, clock);
      line.update({ ...half, done: 0 });
      await clock.advance(4_000);
      line.update({ ...half, done: 10 * 2 ** 20 });
      assert.equal(out.text, "");
      await clock.advance(1_000);
      line.update(half);
      line.clear();
      assert.equal(out.text, "ORDERS: receiving 50%, 10.0 MiB/s, 5 s left\n");
      // Also where no phase takes so long.
      await clock.advance(3_000);
      line.update({ ...half, phase: "checking", done: 0 });
      await clock.advance(2_000);
      line.update({ ...half, phase: "storing" });
      assert.match(out.text, /\nORDERS: storing 50%\n$/);
    }
  });
});
