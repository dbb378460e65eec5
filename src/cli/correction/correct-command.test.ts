import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CommanderError } from "commander";
import { isLong } from "../../../test/support/tested-versions.ts";
import { buildProgram, everyCommand } from "../build-program.ts";
import { askedHelp, correctCommand } from "./correct-command.ts";
import { commandHabits } from "./habits.ts";

/** The suggested command for a wrong one; undefined when it is valid or has no correction. */
function answer(line: string): string | undefined {
  const args = line.split(" ");
  const program = buildProgram();
  for (const command of everyCommand(program)) {
    command.exitOverride().configureOutput({ writeErr: () => {} });
    if (command.commands.length === 0) command.action(() => {});
  }
  try {
    program.parse(args, { from: "user" });
    return undefined;
  } catch (error) {
    assert.ok(error instanceof CommanderError);
    return correctCommand(args, error)?.hint.replace(/^Run: /, "");
  }
}

describe("a command line with a habit from another tool", () => {
  const meant: Readonly<Record<string, string>> = {
    // The current nats CLI.
    "backup stream ORDERS ./x --no-consumers -s a": "relight stream backup ORDERS ./x --no-consumers -s a",
    "-s a backup account ./all -f -w": "relight account backup ./all -s a -f",
    "backup restore stream ./x --replicas 3": "relight stream restore ./x --replicas 3",
    "backup restore account ./all --cluster c1": "relight account restore ./all --cluster c1",
    "backup validate ./x": "relight archive verify ./x",
    "backup edit ./x ./y --subject a --progress": "relight archive edit ./x ./y --subject a --progress",
    "stream cluster evacuate ORDERS n2 --force": "relight stream cluster peer-remove ORDERS n2",
    // The nats CLI's --force only skips the question. A suggested command never does.
    "server cluster peer-remove n3 -f": "relight server raft peer-remove n3",
    "srv raft rm -f n3": "relight server raft peer-remove n3",
    // Older versions of the nats CLI.
    "stream snapshot ORDERS ./x": "relight stream backup ORDERS ./x",
    "stream restore ORDERS ./x": "relight stream restore ./x",
    "stream restore ./x COPY": "relight stream restore ./x --as COPY",
    "account restore ./x --update-streams --force": "relight account restore ./x --update-streams",
    "cluster apply --force": "relight cluster apply",
    "restore latest --force": "relight restore latest --if-exists replace",
    "stream restore --force ./x --trace": "relight stream restore ./x --if-exists replace",
    // Other backup tools.
    "backup ORDERS ./x": "relight stream backup ORDERS ./x",
    "backup ./all": "relight account backup ./all",
    "restore ORDERS ./x": "relight stream restore ./x",
    "verify ./x": "relight archive verify ./x",
    "cluster peer-remove n3 --backups ./a ./b": "relight server raft peer-remove n3 --backups ./a ./b",
    "stream backup ./x ORDERS": "relight stream backup ORDERS ./x",
    "check --read-data -r /r": "relight verify --read-data -r /r",
    "check -r /r --read-data-subset=5%": "relight verify -r /r --read-data-subset=5%",
    "unlock -r /r": "relight status -r /r",
    "key passwd --new-password-file new": "relight key add --new-password-file new",
    // Names of streams where a snapshot comes first.
    "restore ORDERS INVOICES --replicas 1": "relight restore latest ORDERS INVOICES --replicas 1",
    "cat ORDERS 5": "relight cat latest ORDERS 5",
    "cat ORDERS": "relight cat latest ORDERS <message>",
    // Missing arguments are named, and secrets are hidden.
    "backup stream ORDERS": "relight stream backup ORDERS <dir>",
    "restore ./x --password hidden": "relight stream restore ./x --password ...",
    // Commands that only the nats CLI has.
    "str rm ORDERS -f": "nats str rm ORDERS -f",
    "con ls ORDERS": "nats con ls ORDERS",
  };
  for (const [typed, right] of Object.entries(meant)) {
    it(`relight ${typed}`, () => {
      assert.equal(answer(typed), right);
      if (right.startsWith("relight") && !/<|\.\.\./.test(right)) {
        const again = right.replace("relight ", "");
        assert.equal(answer(again), undefined, "the answer is wrong itself");
      }
    });
  }

  it("shows the help of the command that was meant", () => {
    for (const line of [
      "backup stream --help",
      "backup ORDERS ./all -h",
      "help stream backup",
      "-s a str snapshot -h",
    ]) {
      assert.deepEqual(askedHelp(buildProgram(), line.split(" ")), ["stream", "backup", "--help"], line);
    }
    assert.deepEqual(askedHelp(buildProgram(), ["restore", "latest", "--help"]), ["restore", "--help"]);
    for (const line of ["help", "--help", "frobnicate --help", "stream backup A ./x"]) {
      assert.equal(askedHelp(buildProgram(), line.split(" ")), undefined, line);
    }
  });

  it("is not corrected when no habit explains it", () => {
    for (const typed of [
      "frobnicate",
      "stream backup A ./x --chunk-sise 1M",
      "stream restore ./x --if-exists maybe",
      "backup --limit-upload 1024",
      "stream restore ./x ./y",
      "restore latest ORDERS --last-seq 0",
      "restore last\tnight ORDERS",
      "cat latest ORDERS 5 6 7",
      "cat latest",
      "restore latest orders.new -r ./repository",
      // The 3 is a value, not a directory.
      "s restore ./x --replica 3",
    ]) {
      assert.equal(answer(typed), undefined, typed);
    }
  });

  it("keeps an unknown flag and everything after it", () => {
    assert.equal(answer("backup restore ./x --replica 3 -f"), "relight stream restore ./x --replica 3 -f");
  });

  it("is always corrected to an existing command", () => {
    for (const [typed] of commandHabits) {
      const alternatives = typed
        .split(" ")
        .reduce<readonly string[]>(
          (lines, part) =>
            lines.flatMap((line) => part.split("|").map((word) => `${line} ${word === "PATH" ? "./x" : word}`)),
          [""],
        );
      // Each line builds the whole program twice, so only the long run tries every spelling.
      for (const line of alternatives.slice(0, isLong ? undefined : 1).map((one) => one.trim())) {
        // Without arguments these are commands for a repository.
        if (!["backup", "restore", "verify", "check", "snapshots", "unlock"].includes(line))
          assert.match(answer(line) ?? "", /^relight \w+ [\w-]+/, line);
      }
    }
  });
});

describe("flags of the nats CLI that Relight accepts", () => {
  it("flags for a default do not change it when they are not typed", () => {
    const program = buildProgram();
    for (const command of everyCommand(program)) command.exitOverride().action(() => {});
    program.parse(["archive", "convert", "./x", "./y"], { from: "user" });
    const convert = everyCommand(program).find((command) => command.name() === "convert");
    assert.deepEqual([convert?.opts().consumers, convert?.opts().progress], [true, true]);
  });

  for (const line of [
    "st ls -j",
    "s i ORDERS -j",
    "ms backup ORDERS ./x --progress --consumers --check",
    "a backup ./all --consumers -f",
    "system r pr n3",
    "str c down ORDERS",
  ]) {
    it(`relight ${line}`, () => assert.equal(answer(line), undefined));
  }
});
