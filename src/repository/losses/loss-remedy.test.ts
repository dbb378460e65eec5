import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { commandText } from "../../hints/shell-command.ts";
import { type LossScope, type LostStream, lossRemedy } from "./loss-remedy.ts";

function recovery(count: number, traits: Partial<LostStream> = {}, scope?: LossScope): readonly string[] {
  const lost = (index: number): LostStream => ({ account: "APP", stream: `S${index}`, ...traits });
  const others = Array.from({ length: count - 1 }, (_, index) => lost(index + 1));
  return lossRemedy([lost(0), ...others], scope).recover.map(commandText);
}

describe("the remedy of a loss", () => {
  it("is an undo for each of a few streams, and one merge for many", () => {
    assert.deepEqual(recovery(2), ["relight undo APP/S0", "relight undo APP/S1"]);
    assert.deepEqual(recovery(4), ["relight restore latest APP/S0 APP/S1 APP/S2 APP/S3 --if-exists merge"]);
    assert.deepEqual(recovery(11), ["relight restore latest 'APP/*' --lost --if-exists merge"]);
  });

  it("repeats the point in time that a tail restore has chosen", () => {
    const tail = { chosenAt: "2026-01-01T00:00:00Z" };
    assert.match(recovery(11, { tail })[0] ?? "", /^relight restore 2026-01-01T00:00:00Z APP\/S0 .* APP\/S10 --if/);
  });

  it("restores an incident with one command, which asks for confirmation", () => {
    const commands = recovery(1, {}, { incident: { id: "a1", isWholeSite: false } });
    assert.deepEqual(commands, ["relight restore latest --lost a1 --if-exists merge"]);
  });

  it("can only be accepted after a salvage", () => {
    const { recover, accept } = lossRemedy([{ account: "APP", stream: "S", isSalvaged: true }]);
    assert.deepEqual([recover, accept.role, accept.account], [[], "accept", "APP"]);
    assert.equal(commandText(accept), "relight release APP/S");
  });
});
