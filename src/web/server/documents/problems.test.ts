import assert from "node:assert/strict";
import { it } from "node:test";
import { withCure } from "../../../hints/released-field.ts";
import { causedBy } from "../../../maintenance/overview/alarm.ts";
import type { AlarmRow } from "../api.ts";
import { problemsOf } from "./problems.ts";

const full = { text: "the disk is full", hint: "Make room." };
const late = (stream: string, since: string, failure = full): AlarmRow => ({
  id: stream,
  kind: "stream-not-backed-up",
  state: "wrong",
  account: "APP",
  stream,
  since,
  until: null,
  ...withCure(causedBy(`APP/${stream} is late`, failure)),
});
const alarms = [late("A", "09:05"), late("B", "09:00", { text: "no leader", hint: "Wait." }), late("C", "09:01")];

it("makes one problem of the alarms that have one cause", () => {
  assert.deepEqual(
    problemsOf(alarms).map(({ title, details, cause, since }) => [title, details, cause, since]),
    [
      ["2 streams have no recent backup.", ["APP/A is late", "APP/C is late"], full.text, "09:01"],
      ["B has no recent backup.", ["APP/B is late"], "no leader", "09:00"],
    ],
  );
});

it("puts a repository that cannot be read first, with the alarms that it causes", () => {
  const problems = problemsOf(alarms, { code: "FILE_SYSTEM", message: full.text, hint: full.hint });
  assert.deepEqual(
    problems.map(({ title, details, folded }) => `${title} ${details.length} ${folded.length}`),
    ["Cannot read the repository. 0 2", "B has no recent backup. 1 0"],
  );
});

it("says first that a stream is gone, whatever it has lost before", () => {
  const lost = (code: AlarmRow["code"], text: string): AlarmRow => ({
    ...late("A", "09:00"),
    code,
    kind: "history",
    text,
  });
  const [problem] = problemsOf([lost("loss", "purged"), lost("loss", "purged again"), lost("vanished", "gone")]);
  assert.deepEqual(
    [problem?.title, problem?.details, problem?.folded],
    ["A was deleted.", ["gone"], ["purged", "purged again"]],
  );
});

it("tells the history of a tail from a loss that the same stream has too", () => {
  const lost = (code: AlarmRow["code"]): AlarmRow => ({ ...late("A", "09:00"), code, kind: "history" });
  assert.equal(problemsOf([lost("tail")])[0]?.isTail, true);
  assert.equal(problemsOf([lost("tail"), lost("vanished")])[0]?.isTail, undefined);
});

it("describes the newest loss of a stream, which its Undo restores", () => {
  const lost = (since: string): AlarmRow => ({ ...late("A", since), kind: "history", text: `purged at ${since}` });
  const [problem] = problemsOf([lost("09:00"), lost("09:02"), lost("09:01")]);
  assert.deepEqual([problem?.details, problem?.since], [["3 losses. Latest: purged at 09:02"], "09:02"]);
});

it("adds up the purges of a stream", () => {
  const purged = (at: string, messages?: number): AlarmRow => ({
    ...late("A", at),
    kind: "history",
    text: `purged at ${at}`,
    ...(messages && { audit: { kind: "purge", at, messages, client: {} } }),
  });
  const summary = (...losses: AlarmRow[]) => problemsOf(losses)[0]?.details[0];
  const [first, second] = [purged("09:00", 500), purged("09:01", 200)];
  assert.equal(summary(first), "purged at 09:00");
  assert.equal(summary(first, second), "2 losses, 700 messages in total. Latest: purged at 09:01");
  assert.equal(summary(first, purged("09:02")), "2 losses, at least 500 messages in total. Latest: purged at 09:02");
});
