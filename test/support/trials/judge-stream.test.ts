import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { claimOf, type StreamRecord, shortfall } from "./judge-stream.ts";
import { printedCommands } from "./printed-commands.ts";
import type { Loss } from "./round.ts";
import type { Snapshot } from "./snapshot.ts";

const holding = (count: number, open = 0): Snapshot => ({
  messages: new Map(Array.from({ length: count }, (_, index) => [index + 1, `message ${index}`])),
  open: new Map([["one", open]]),
});
const record = (homes: readonly string[], backups: readonly Snapshot[]): StreamRecord => ({
  plan: { account: "APP", name: "LOG", sort: "log", homes },
  homes,
  backups,
  seen: false,
  held: holding(10, 4),
});
const lost = (server: string, more: Partial<Loss> = {}): Loss => ({
  server,
  how: "killed",
  disk: "kept",
  returns: false,
  ...more,
});

describe("what a recovery owes", () => {
  it("is all that a living replica has, be it one of three, or one that returns", () => {
    for (const losses of [[lost("n1"), lost("n2")], [lost("n3", { returns: true })]]) {
      const claim = claimOf(record(["n1", "n2", "n3"], []), losses);
      assert.deepEqual([claim.by, claim.owed.messages.size, claim.lost], ["a replica", 10, 0]);
    }
  });

  it("is what the newest backup has, where no replica is left", () => {
    for (const loss of [lost("n1"), lost("n1", { returns: true, disk: "emptied" })]) {
      const claim = claimOf(record(["n1"], [holding(3), holding(8)]), [loss]);
      assert.deepEqual([claim.by, claim.owed.messages.size, claim.lost], ["a backup", 8, 2]);
    }
    const hopeless = claimOf(record(["n1"], []), [lost("n1")]);
    assert.deepEqual([hopeless.by, hopeless.lost, hopeless.knowable], ["nobody", 10, true]);
    assert.equal(claimOf(record(["n1"], []), [lost("n1", { returns: true, disk: "emptied" })]).knowable, false);
  });

  it("is not paid by less, by other messages, or by a consumer that skips some", () => {
    const claim = claimOf(record(["n1"], []), []);
    assert.equal(shortfall(claim, holding(10, 4)), undefined);
    assert.equal(shortfall(claim, holding(12, 6)), undefined);
    assert.match(shortfall(claim, holding(9, 4)) ?? "", /lacks 1 of the 10 messages/);
    assert.match(shortfall(claim, null) ?? "", /is not there/);
    const others = new Map([...holding(10).messages].map(([sequence]) => [sequence, "another"]));
    assert.match(shortfall(claim, { messages: others, open: new Map() }) ?? "", /lacks 10/);
    assert.match(shortfall(claim, { messages: holding(10).messages, open: new Map() }) ?? "", /lacks the consumer one/);
    assert.equal(shortfall(claim, holding(11, 4), ["message 10"]), undefined);
    assert.match(shortfall(claim, holding(10, 4), ["message 10"]) ?? "", /lacks 1 of 1 messages that it acknowledged/);
    assert.match(shortfall(claim, holding(10, 3)) ?? "", /has 3 messages to acknowledge, not 4/);
  });
});

describe("a command that Relight prints", () => {
  it("is taken as a shell would take it, and only where nothing is left to fill in", () => {
    const text = [
      "Next: relight cluster apply --context APP --allow-loss 'APP/*'",
      "run `relight --timeout 4s cluster apply --gone n1`",
      "Next: relight cluster apply --account-context <context of account SHOP>",
      "as `relight cluster plan` does",
    ];
    assert.deepEqual(printedCommands(text.join("\n")), [
      ["cluster", "apply", "--context", "APP", "--allow-loss", "APP/*"],
      ["--timeout", "4s", "cluster", "apply", "--gone", "n1"],
    ]);
  });
});
