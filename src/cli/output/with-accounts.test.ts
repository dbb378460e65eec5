import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { withAccounts } from "./recovery-report.ts";

describe("the command to be run next", () => {
  it("repeats what was typed, adds the missing accounts, and hides secrets", () => {
    const typed = ["-s", "nats://app:hidden@127.0.0.1:4222", "cluster", "apply", "--password", "hidden"];
    const more = ["--system-password=hidden", "--gone", "n 3", "--backups", "./all"];
    assert.equal(
      withAccounts([...typed, ...more], ["SHOP"]),
      "relight -s nats://...@127.0.0.1:4222 cluster apply --password ... --system-password=... --gone 'n 3' --backups ./all " +
        "--account-context <context of account SHOP>",
    );
    const released = ["cluster", "apply", "--allow-loss", "SHOP/*", "APP/ONE", "--yes"];
    const next = (words: readonly string[]): string =>
      withAccounts(words, ["SHOP"]).replace(/ --account-context .*/, "");
    assert.equal(next(released), "relight cluster apply --allow-loss APP/ONE");
    assert.equal(next(["cluster", "apply", "--allow-loss", "SHOP/*", "-y"]), "relight cluster apply");
    assert.equal(withAccounts(["cluster", "apply", "it's"], []), "relight cluster apply 'it'\\''s'");
  });
});
