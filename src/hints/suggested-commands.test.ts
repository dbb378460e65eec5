import assert from "node:assert/strict";
import { it } from "node:test";
import { suggested } from "./shell-command.ts";
import { forAccount } from "./suggested-commands.ts";

it("a command for a stream of one account never gets the connection of another", () => {
  const plain = { repository: ["-r", "repo"], connection: ["--context", "first"] };
  const withUsers = { ...plain, site: ["--system-context", "sys", "--account-context", "shop"] };
  const withKeys = { ...plain, site: ["--all-accounts", "--signing-keys", "keys"] };
  const beside = suggested`relight restore latest SHOP/ORDERS --if-exists side-by-side`;
  const ofDirectory = suggested`relight stream restore ./orders --if-exists merge`;
  const asked = "--context <context of account SHOP>";
  assert.match(forAccount(ofDirectory, plain, "SHOP"), /merge --context first$/);
  assert.equal(forAccount(ofDirectory, withKeys, "SHOP"), `relight stream restore ./orders --if-exists merge ${asked}`);
  assert.ok(forAccount(beside, withUsers, "SHOP").endsWith(`side-by-side ${asked} -r repo`));
  assert.match(forAccount(beside, withKeys, "SHOP"), /side-by-side -r repo --context first --signing-keys keys$/);
  assert.match(forAccount(suggested`relight undo SHOP/ORDERS`, withUsers, "SHOP"), /--all-accounts .* shop$/);
});
