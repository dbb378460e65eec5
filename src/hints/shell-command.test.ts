import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { describe, it } from "node:test";
import { shellCommand } from "./shell-command.ts";

describe("a suggested command", () => {
  it("leaves plain words and placeholders as they are", () => {
    assert.equal(
      shellCommand`relight stream backup ${"ORDERS"} <dir> --timeout ${5}s`,
      "relight stream backup ORDERS <dir> --timeout 5s",
    );
  });

  it("leaves out a flag without a value", () => {
    assert.equal(
      shellCommand`relight cluster apply --gone ${["n1", "n 2"]} --backups ${[]} -r ${undefined} --yes`,
      "relight cluster apply --gone n1 'n 2' --yes",
    );
  });

  it("keeps a name with a dash from being read as a flag", () => {
    const connection = { typed: ["--context", "app"] };
    assert.equal(
      shellCommand`relight restore latest ${["A", "-x", "B"]} --as ${"-x"}_BEFORE ${connection}`,
      "relight restore latest --as=-x_BEFORE --context app -- A -x B",
    );
    assert.equal(shellCommand`--gone ${["n1", "-n2"]}`, "--gone=n1 --gone=-n2");
  });

  it("hides secrets", () => {
    const typed = ["-s", "nats://app:hidden@127.0.0.1:4222", "--password", "hidden", "--system-token=hidden"];
    assert.equal(
      shellCommand`relight ${{ typed }} --seed ${"hidden"}`,
      "relight -s nats://...@127.0.0.1:4222 --password ... --system-token=... --seed ...",
    );
  });

  const names = [
    ...["it's", '"a"', "$HOME", "$(false)", "`false`", "a;b&c|d", "[a-z]?", "{a,b}", "~", "#a", "=a", "!!", "a b", ""],
    ...["\x1b[31mred", "\x1b]0;title\x07", "-\x7f%s\\n'\"!$x`", "a\u009b1", "\u202egpj", "two\nlines", "größe\u00a0😀"],
  ];
  for (const shell of ["/bin/sh", "/bin/bash", "/bin/zsh"]) {
    it(`gives every name back in ${shell}, and has only visible characters`, { skip: !existsSync(shell) }, () => {
      const command = shellCommand`printf '%s\\0' ${names.filter((name) => name[0] !== "-")} --name ${names[16]}`;
      assert.doesNotMatch(command, /[\p{Cc}\u202e]/u);
      const words = execFileSync(shell, ["-c", command], { encoding: "utf8" }).split("\0");
      assert.deepEqual(words, [...names.filter((name) => name[0] !== "-"), `--name=${names[16]}`, ""]);
    });
  }
});
