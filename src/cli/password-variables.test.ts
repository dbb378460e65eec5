import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { type RelightRun, startRelight } from "../../test/support/relight-process.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { ExitCode } from "../errors.ts";
import { hasStoredPassword } from "./options/read-password.ts";

it("RELIGHT_PASSWORD_FILE and RELIGHT_PASSWORD_COMMAND open a repository, with restic's precedence", () =>
  inTemporaryDirectory(async (home) => {
    const file = join(home, "password");
    await writeFile(file, "first secret\n", { mode: 0o600 });
    const relight = (variables: Record<string, string>, ...args: string[]): Promise<RelightRun> =>
      startRelight(home, [...args, "-r", join(home, "repository")], undefined, variables).ended;
    const exitCodeOf = async (variables: Record<string, string>, ...args: string[]): Promise<number | null> =>
      (await relight(variables, ...args)).code;
    const inFile = { RELIGHT_PASSWORD_FILE: file, RELIGHT_PASSWORD: "ignored" };
    const inCommand = { RELIGHT_PASSWORD_COMMAND: "echo first secret" };

    assert.equal(await exitCodeOf(inFile, "init"), ExitCode.ok);
    assert.equal(await exitCodeOf(inCommand, "snapshots"), ExitCode.ok);
    assert.equal(await exitCodeOf(inFile, "snapshots", "--password-command", "echo other"), ExitCode.wrongKey);
    assert.equal(await exitCodeOf({ ...inFile, ...inCommand }, "snapshots"), ExitCode.usage);
    // Somebody who changes the password must not get a second key with the old one.
    assert.equal(await exitCodeOf({ RELIGHT_PASSWORD_FILE: file }, "key", "add"), ExitCode.usage);

    const habit = await relight(inFile, "check", "--read-data-subset=5%");
    assert.match(habit.stderr, /relight verify --read-data-subset=5% /);

    const checked = await relight(inFile, "check", "--server", "nats://127.0.0.1:1");
    assert.match(checked.stdout, /Stored data was not checked.*relight verify -r /);
  }));

it("a password counts as stored only if reading it cannot prompt", () => {
  assert.ok(hasStoredPassword({}, { RELIGHT_PASSWORD_FILE: "file" }));
  assert.ok(hasStoredPassword({}, { RELIGHT_PASSWORD: "secret" }));
  assert.ok(hasStoredPassword({ passwordFile: "file" }, { RELIGHT_PASSWORD_COMMAND: "pass" }));
  assert.ok(!hasStoredPassword({}, {}));
  assert.ok(!hasStoredPassword({}, { RELIGHT_PASSWORD: "ignored", RELIGHT_PASSWORD_COMMAND: "pass" }));
  assert.ok(!hasStoredPassword({ passwordCommand: "pass" }, { RELIGHT_PASSWORD_FILE: "ignored" }));
});
