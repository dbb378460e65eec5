import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { readProjectFile } from "../../test/support/project-file.ts";
import { flagDeclarations } from "../hints/flag.ts";
import { commandsIn } from "../hints/read-hint.ts";
import { completed, repositoryWords, withWhereabouts } from "../hints/suggested-commands.ts";
import { buildProgram, everyCommand } from "./build-program.ts";
import { commandPath } from "./command-path.ts";
import { OtherSpelling } from "./options/flag-option.ts";

const commands = everyCommand(buildProgram());
const flagsOf = (path: string): readonly string[] =>
  commands
    .filter((command) => `${path} `.startsWith(`${commandPath(command)} `) || command.parent === null)
    .flatMap(({ options }) =>
      options.filter((one) => !(one instanceof OtherSpelling)).flatMap(({ long, short }) => [long ?? "", short ?? ""]),
    );

/** Why a suggested command cannot be parsed, or undefined. Its values are not known here. */
function faultOf(line: string): string | undefined {
  const words = line
    .replace(/ [|>].*/, "")
    .split(" ")
    .slice(1);
  const command = commands.findLast((one) => `${words.join(" ")} `.startsWith(`${commandPath(one)} `));
  if (!command?.parent) return `${line}: no such command`;
  const path = commandPath(command);
  const rest = words.slice(path.split(" ").length);
  const unknown = rest.filter((word) => /^--?[a-z]/.test(word) && !flagsOf(path).includes(word));
  if (unknown.length > 0) return `${line}: no ${unknown.join(", ")}`;
  const given = rest.findIndex((word) => word.startsWith("-"));
  const count = given < 0 ? rest.length : given;
  const { registeredArguments: wanted } = command;
  if (count < wanted.filter(({ required }) => required).length) return `${line}: an argument is missing`;
  return count > wanted.length && !wanted.some(({ variadic }) => variadic) ? `${line}: too many arguments` : undefined;
}

/** The commands that a source file builds with `shellCommand` or `suggested`, or puts after a colon. A value counts as one word. */
function suggestedIn(source: string): readonly string[] {
  let text = source.replace(/^\s*(?:\/\/|\/?\*).*$/gm, "");
  const built: string[] = [];
  const flat = (template: string): string => template.replace(/ \$\{\{[^}]*\}\}/g, "").replace(/\$\{[^}]*\}/g, "X");
  text = text.replace(
    /(?:shellCommand|suggested)`(relight (?:[^`$]|\$\{\{[^}]*\}\}|\$\{[^`}]*\})*)`/g,
    (_, template: string) => {
      // A command whose name is a value cannot be checked here.
      if (!/^relight (help )?\$/.test(template)) built.push(flat(template));
      return "";
    },
  );
  const strings = [...text.matchAll(/"((?:[^"\\\n]|\\.)*)"/g)].map(([, content = ""]) => content);
  const afterColons = strings.flatMap((one) => commandsIn(one.replaceAll("`", "").replace(/\\n|^ +/g, "\n")));
  return [...built, ...afterColons];
}

describe("commands that Relight suggests", () => {
  it("all parse", () => {
    const root = fileURLToPath(new URL("../..", import.meta.url));
    const files = globSync("src/**/*.{ts,tsx}", { cwd: root }).filter((file) => !file.endsWith(".test.ts"));
    const suggested = files.flatMap((file) => suggestedIn(readProjectFile(file)));
    assert.ok(suggested.length > 80, `only ${suggested.length} were found`);
    assert.deepEqual(
      suggested.flatMap((line) => faultOf(line) ?? []),
      [],
    );
  });

  it("name a flag in prose only through its declaration", () => {
    const names = new Set(
      Object.values(flagDeclarations).flatMap(({ name, otherNames = [] }) => [name, ...otherNames]),
    );
    const root = fileURLToPath(new URL("../..", import.meta.url));
    // These declare or parse flags, have the examples of the help, or give flags to other programs.
    const exempt =
      /^src\/(?:hints\/|cli\/(?:commands|correction|completion|build-program|setup\/service-files|output\/(?:command-help|completion))|drill\/servers|web\/ui|extract\/server-stores)|\.test\.ts$/;
    const spelled = globSync("src/**/*.ts", { cwd: root }).flatMap((file) => {
      const prose = (exempt.test(file) ? "" : readProjectFile(file))
        .replace(/^\s*(?:\/\/|\/?\*).*$|\/\*\*.*?\*\//gm, "")
        .replace(
          /(?:shellCommand|suggested)`(?:[^`$]|\$\{(?:[^`}]|`[^`]*`)*\}|\$)*`|\b(?:relight|nats|nsc) .*|String\.raw.*|"restore --all-accounts"|flagOption\([^)]*/g,
          "",
        );
      return (prose.match(/--[a-z][a-z0-9-]+/g) ?? []).flatMap((name) =>
        names.has(name as `--${string}`) ? `${file}: ${name}` : [],
      );
    });
    assert.deepEqual(spelled, []);
  });

  it("are told from those that do not parse", () => {
    const source = `hint: "Compare them: relight diff. Or: relight snapshot", shellCommand\`relight hold \${id} --for \${x}\``;
    assert.deepEqual(suggestedIn(source).map(faultOf), [
      "relight hold X --for X: no --for",
      "relight diff: an argument is missing",
      "relight snapshot: no such command",
    ]);
  });

  it("name a password command, unless the password is in it", () => {
    assert.deepEqual(repositoryWords({ passwordCommand: "pass nats" }), ["--password-command", "pass nats"]);
    assert.deepEqual(repositoryWords({ passwordCommand: "echo secret" }), []);
  });

  it("get the flags of the repository and the connection, if they take them and lack them", () => {
    for (const name of completed.repository) assert.ok(flagsOf(name).includes("--identity"), name);
    for (const name of completed.connection) assert.ok(flagsOf(name).includes("--creds"), name);
    for (const name of completed.site) assert.ok(flagsOf(name).includes("--all-accounts"), name);
    const whereabouts = { repository: ["-r", "my repo"], connection: ["--server", "a", "--password", "secret"] };
    const texts = {
      "See: relight ls latest. Or not.": "See: relight ls latest -r 'my repo'. Or not.",
      "Use `relight undo 'A. B'`.": "Use `relight undo 'A. B' -r 'my repo' --server a --password ...`.",
      "  relight hold -- -x\n": "  relight hold -r 'my repo' -- -x\n",
      "So: relight backup -r other": "So: relight backup -r other --server a --password ...",
      "Then `relight prune` frees it: relight agent": "Then `relight prune` frees it: relight agent",
    };
    for (const [text, whole] of Object.entries(texts)) assert.equal(withWhereabouts(text, whereabouts), whole);
  });
});
