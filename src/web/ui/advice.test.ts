import assert from "node:assert/strict";
import { it } from "node:test";
import { adviceOf } from "./advice.ts";
import { fullTimeText, inOwnZone } from "./texts.ts";

it("names a view or a control in place of a command or a flag", () => {
  const { text, view, command } = adviceOf("See the recovery steps with: relight cluster plan --context sys");
  assert.deepEqual([text, view?.path, command], ["See the recovery steps.", "cluster", undefined]);
  assert.doesNotMatch(adviceOf("It is there. Use --as, or --if-exists replace.").text, /--/);
  assert.equal(adviceOf("Use --replicas 1.").text, "Command line only: Use --replicas 1.");
  assert.deepEqual(adviceOf("Try it: relight verify -r /b"), { text: "Try it:", command: "relight verify -r /b" });
});

it("leaves no dangling verb where a link replaces the command", () => {
  assert.equal(adviceOf("To see the differences, run: relight drill restore").text, "To see the differences:");
  assert.equal(adviceOf("Free some space. Then run: relight drill restore").text, "Free some space.");
  assert.equal(adviceOf("Start n1, then run: relight cluster status").text, "Start n1.");
});

it("writes the times in a server's text as the page writes its own", () => {
  assert.equal(inOwnZone("since 2020-12-18 03:10:00 UTC, so"), `since ${fullTimeText("2020-12-18T03:10:00Z")}, so`);
});
