import assert from "node:assert/strict";
import { it } from "node:test";
import { action } from "./hint.ts";
import { inTarget, suggested } from "./shell-command.ts";
import { forAccount, nowhere, withWhereabouts } from "./suggested-commands.ts";

it("a command for a stream of one account never gets the connection of another", () => {
  const plain = { repository: ["-r", "repo"], connection: ["--context", "first"] };
  const withUsers = { ...plain, site: ["--system-context", "sys", "--account-context", "shop"] };
  const withKeys = { ...plain, site: ["--all-accounts", "--signing-keys", "keys"] };
  const beside = suggested`relight restore latest SHOP/ORDERS --if-exists side-by-side`;
  const ofDirectory = suggested`relight stream restore ./orders --if-exists merge`;
  const asked = "--context <context of account SHOP>";
  assert.match(forAccount(ofDirectory, plain, "SHOP"), /merge --context first$/);
  assert.equal(forAccount(ofDirectory, withKeys, "SHOP"), `relight stream restore ./orders --if-exists merge ${asked}`);
  assert.match(forAccount(beside, withUsers, "SHOP"), /side-by-side -r repo --context first --all-accounts .* shop$/);
  assert.match(forAccount(beside, withKeys, "SHOP"), /side-by-side -r repo --context first --signing-keys keys$/);
  assert.match(forAccount(suggested`relight undo SHOP/ORDERS`, withUsers, "SHOP"), /--all-accounts .* shop$/);
});

it("a command that follows a restore in one of several accounts names that account", () => {
  const configured = { repository: [], connection: [], account: "APP@edge" };
  const completed = [
    suggested`relight restore 1 ORDERS --if-exists replace`,
    suggested`relight restore latest ORDERS MIRROR --if-exists merge`,
    suggested`relight release ORDERS`,
    suggested`relight release 20270104T184940.764Z-5b7acd81`,
    suggested`relight undo ORDERS`,
    suggested`relight undo SHOP/ORDERS`,
    suggested`relight restore latest --if-exists merge`,
    suggested`relight stream restore ./orders`,
  ].map((command) => forAccount(command, configured));
  assert.deepEqual(completed, [
    "relight restore 1 APP@edge/ORDERS --if-exists replace",
    "relight restore latest APP@edge/ORDERS APP@edge/MIRROR --if-exists merge",
    "relight release APP@edge/ORDERS",
    "relight release 20270104T184940.764Z-5b7acd81",
    "relight undo APP@edge/ORDERS",
    "relight undo SHOP/ORDERS",
    "relight restore latest --if-exists merge",
    "relight stream restore ./orders --context <context of account APP@edge>",
  ]);
});

it("after a run in several accounts, no command gets or passes on the connection of the wrong one", () => {
  const connectionsByAccount = new Map([
    ["APP", ["--context", "app"]],
    ["SHOP", ["--context", "shop"]],
  ]);
  const complete = (command: string): string =>
    withWhereabouts(`  ${command}`, { repository: [], connection: ["--context", "app"], connectionsByAccount })
      .replace(command, "")
      .trim();
  assert.equal(complete("relight undo APP/ORDERS"), "--context app");
  assert.equal(complete("relight release SHOP/ORDERS --dry-run"), "--context shop");
  assert.equal(complete("relight restore latest 'SHOP/*' --lost --if-exists merge"), "--context shop");
  assert.equal(complete("relight undo BANK/ORDERS"), "--context <context of account BANK>");
  assert.equal(complete("relight undo BANK/ORDERS --system-context sys --signing-keys keys"), "");
  assert.equal(complete("relight release BANK/ORDERS --dry-run"), "");
  assert.equal(complete("relight restore latest --lost 1a2b"), "--context <context of its account>");
  assert.equal(complete("relight restore latest --lost 1a2b --all-accounts"), "--context app");
  assert.equal(complete("relight snapshots"), "");
  const whereabouts = { repository: [], connection: ["--context", "app"], connectionsByAccount };
  const undo = suggested`relight undo SHOP/ORDERS`;
  assert.match(withWhereabouts([action("recover", "SHOP", undo)], whereabouts), /--context shop$/);
  assert.match(withWhereabouts([undo], whereabouts), /--context <context of its account>$/);
});

it("a release that follows a restore across sites names the target site", () => {
  const across = { ...nowhere, siteName: "prod", toSiteName: "staging" };
  assert.equal(withWhereabouts([suggested`relight release ORDERS`], across), "relight release ORDERS --site staging");
});

it("a command for a safety snapshot names only the target site", () => {
  const across = { ...nowhere, siteName: "prod", toSiteName: "staging" };
  assert.equal(
    withWhereabouts([inTarget(suggested`relight restore 1a2b`)], across),
    "relight restore 1a2b --site staging",
  );
});
