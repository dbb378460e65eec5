import assert from "node:assert/strict";
import { after, it } from "node:test";
import { suggested } from "../../hints/shell-command.ts";
import { nowhere } from "../../hints/suggested-commands.ts";
import { noteWhereabouts, suggestInAccount } from "./suggest.ts";

after(() => noteWhereabouts(nowhere));

it("a replacement that is suggested after --all-accounts does not get the user of another account", () => {
  const shownWith = (...site: string[]): string => {
    noteWhereabouts({ repository: ["-r", "backups"], connection: ["--context", "app"], site });
    return suggestInAccount("To go back", suggested`relight restore 1 O --if-exists replace`);
  };
  const command = "relight restore 1 O --if-exists replace -r backups";
  assert.equal(shownWith(), `To go back: ${command} --context app`);
  assert.equal(
    shownWith("--all-accounts", "--signing-keys", "keys"),
    `To go back: ${command} --context app --signing-keys keys`,
  );
  assert.equal(
    shownWith("--all-accounts", "--account-context", "billing"),
    `To go back, add the --context of its account to: ${command}`,
  );
});
