import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { commandsIn } from "../../hints/read-hint.ts";
import { type FoundLoss, hintsOfLostTogether } from "./lost-together.ts";

function loss(key: string, code = "went-back", minute = 0): FoundLoss {
  const [account = "", stream = ""] = key.split("/");
  return { account, stream, code, at: new Date(minute * 60_000).toISOString() };
}

function commandsFor(losses: readonly FoundLoss[], isWholeSite = false): readonly (string | undefined)[] {
  const hints = hintsOfLostTogether(losses, isWholeSite);
  return losses.map((one) => commandsIn(hints.get(one) ?? "")[0]);
}

describe("streams that were lost together", () => {
  it("get one command, which leaves out purges, earlier losses and other accounts", () => {
    const together = [loss("APP/B", "vanished", 60), loss("APP/A b", "created-anew", 65)];
    const others = [loss("APP/OLD"), loss("APP/PURGED", "messages-lost", 60), loss("SHOP/C", "went-back", 60)];
    const command = "relight restore latest 'APP/A b' APP/B --if-exists merge --yes";
    assert.deepEqual(commandsFor([...together, ...others]), [command, command, undefined, undefined, undefined]);
  });

  it("are not one stream that was lost twice", () => {
    assert.deepEqual(commandsFor([loss("APP/A", "vanished"), loss("APP/A", "created-anew", 5)]), [
      undefined,
      undefined,
    ]);
  });

  it("may be of several accounts of a whole site", () => {
    const [command] = commandsFor([loss("APP/A"), loss("SHOP/B")], true);
    assert.equal(command, "relight restore latest APP/A SHOP/B --if-exists merge --yes --all-accounts");
  });

  it("are not named if they are many, and then the command asks", () => {
    const [command] = commandsFor(Array.from({ length: 41 }, (_, index) => loss(`APP/S${index}`)));
    assert.equal(command, "relight restore latest --if-exists merge");
  });
});
