import assert from "node:assert/strict";
import { it } from "node:test";
import { adviceOf } from "./advice.ts";
import { fullTimeText, inOwnZone } from "./texts.ts";

it("sets a closing command apart, and links to the view that shows the same", () => {
  const { text, view, command } = adviceOf("See the recovery steps with: relight cluster plan --context sys.");
  assert.deepEqual(
    [text, view?.path, command],
    ["See the recovery steps with:", "cluster", "relight cluster plan --context sys"],
  );
  assert.equal(adviceOf("Try it: relight verify -r /b").view, undefined);
});

it("chooses a control by the code, and never by a flag in the text", () => {
  assert.doesNotMatch(adviceOf("Pass --if-exists merge.", "exists").text, /--/);
  assert.deepEqual(adviceOf("Try a different --as-of time."), { text: "Try a different --as-of time." });
});

it("writes the times in a server's text as the page writes its own", () => {
  assert.equal(inOwnZone("since 2020-12-18 03:10:00 UTC, so"), `since ${fullTimeText("2020-12-18T03:10:00Z")}, so`);
  assert.equal(inOwnZone("last seen 2020-12-18T03:10:00.5Z."), `last seen ${fullTimeText("2020-12-18T03:10:00Z")}.`);
  for (const typed of ["pass --at 2020-12-18T03:10:00Z", "a time such as 2020-12-18T03:10:00Z"])
    assert.equal(inOwnZone(typed), typed);
});
