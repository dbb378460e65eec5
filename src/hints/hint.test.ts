import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hintOf, RelightError } from "../errors.ts";
import { hintText, hintWith } from "./hint.ts";
import { readHint } from "./read-hint.ts";
import { suggested } from "./shell-command.ts";
import { type Whereabouts, withWhereabouts } from "./suggested-commands.ts";

const whereabouts: Whereabouts = { repository: ["-r", "repo"], connection: ["--server", "a"] };

describe("a hint", () => {
  it("gets flags for its command, wherever that stands in the sentence", () => {
    const hint = hintWith`Run ${suggested`relight hold ${"-x"}`} first`;
    assert.equal(hintText(hint), "Run relight hold -- -x first");
    assert.equal(withWhereabouts(hint, whereabouts), "Run relight hold -r repo -- -x first");
  });

  it("takes no name for a command or a flag", () => {
    const hint = hintWith`${"A: relight prune."} Undo it: ${suggested`relight undo ${"B -r -- C"}`}`;
    assert.equal(
      withWhereabouts(hint, whereabouts),
      "A: relight prune. Undo it: relight undo 'B -r -- C' -r repo --server a",
    );
  });

  it("stays data in an error, whose own hint is text", () => {
    const hint = hintWith`Run ${suggested`relight snapshots`} now.`;
    const error = new RelightError("USAGE", "no", { hint });
    assert.equal(error.hint, "Run relight snapshots now.");
    assert.equal(withWhereabouts(hintOf(error), whereabouts), "Run relight snapshots -r repo --server a now.");
    assert.equal(
      withWhereabouts(hintOf(new RelightError("SNAPSHOT_NOT_FOUND", "no")), whereabouts),
      "List the snapshots: relight snapshots -r repo --server a",
    );
  });

  it("gets no flag twice", () => {
    const key = { repository: ["--password-file", "pw"], connection: [] };
    assert.equal(
      withWhereabouts(withWhereabouts("Run: relight prune", key), key),
      "Run: relight prune --password-file pw",
    );
  });

  it("is read back from the text that a repository holds", () => {
    const hint = hintWith`Undo it: ${suggested`relight undo ${"-a. b"} --at ${"x -- y"}`}. Or wait.`;
    assert.deepEqual(readHint(hintText(hint)), hint);
  });
});
