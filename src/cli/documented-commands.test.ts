import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Command } from "commander";
import { documentedPages } from "../../test/support/documented-pages.ts";
import { readProjectFile } from "../../test/support/project-file.ts";
import { buildProgram, everyCommand } from "./build-program.ts";

const program = buildProgram();
const flagsOf = (command: Command): readonly string[] =>
  command.options.flatMap(({ long, short }) => [long ?? "", short ?? ""]);
const helmFlags = ["--set"];
const knownFlags = new Set([...everyCommand(program).flatMap(flagsOf), ...helmFlags]);
const { scripts } = JSON.parse(readProjectFile("package.json")) as {
  readonly scripts: Readonly<Record<string, string>>;
};

/** The error in a command line that begins with `relight`, or undefined. Values are not checked. */
function faultOf(line: string): string | undefined {
  // The rest is a comment, a redirection, or another program.
  const words = line
    .replace(/ [|#>] .*/, "")
    .split(/\s+/)
    .slice(1);
  let command = program;
  let accepted = [...flagsOf(program), "--help"];
  for (const word of words) {
    if (command.commands.length === 0 || word.startsWith("-")) break;
    const next = command.commands.find((one) => one.name() === word || one.aliases().includes(word));
    if (next === undefined) return word === "help" ? undefined : `${command.name()} has no command ${word}`;
    command = next;
    accepted = [...accepted, ...flagsOf(command)];
  }
  const unknown = words.filter((word) => /^--?[a-z]/.test(word) && !accepted.includes(word.replace(/[=,].*/, "")));
  return unknown.length > 0 ? `${command.name()} has no ${unknown.join(", ")}` : undefined;
}

/** Code in a page: spans in its text, and lines of its blocks without the prompt. */
function codeIn(text: string): { readonly spans: readonly string[]; readonly lines: readonly string[] } {
  const spans: string[] = [];
  const lines: string[] = [];
  for (const [index, part] of text.split(/^```.*$/m).entries()) {
    if (index % 2 === 1) lines.push(...part.split("\n").map((line) => line.replace(/^\$ /, "")));
    else spans.push(...[...part.matchAll(/`([^`\n]+)`/g)].map(([, code = ""]) => code));
  }
  return { spans, lines };
}

describe("commands in the README and docs/", () => {
  for (const page of documentedPages()) {
    it(`${page} uses only existing commands, flags and scripts`, () => {
      const { spans, lines } = codeIn(readProjectFile(page));
      const typed = [...spans, ...lines];
      const faults = typed.filter((code) => code.startsWith("relight ")).map(faultOf);
      const flags = spans.map((span) => /^--[a-z0-9-]+/.exec(span)?.[0] ?? "").filter((flag) => flag !== "");
      const called = typed.map((code) => /^npm run ([\w:-]+)/.exec(code)?.[1] ?? "").filter((name) => name !== "");
      assert.deepEqual(
        [
          ...faults.filter((fault) => fault !== undefined),
          // The changelog also names the flags that were removed.
          ...flags.filter((flag) => !knownFlags.has(flag) && page !== "CHANGELOG.md"),
          ...called.filter((name) => scripts[name] === undefined),
        ],
        [],
      );
    });
  }

  it("detects unknown commands and flags", () => {
    assert.equal(faultOf("relight stream backup ORDERS ./orders --force --json | tail -1"), undefined);
    assert.equal(faultOf("relight stream back ORDERS"), "stream has no command back");
    assert.equal(faultOf("relight cluster status --gone n1"), "status has no --gone");
  });
});
