import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Command } from "commander";
import { ExitCode } from "../errors.ts";
import { jsonOption } from "./options/shared-options.ts";
import { performCommand } from "./perform-command.ts";
import { lastCommand } from "./run-command.ts";

/** What happens, in order, when a command with two events is typed with these words. */
async function stepsOf(words: readonly string[], settings: { readonly json?: boolean } = {}): Promise<string[]> {
  const steps: string[] = [];
  const note = async (step: string): Promise<void> => {
    await Promise.resolve();
    steps.push(step);
  };
  const command = new Command("count").addOption(jsonOption());
  command.action(() =>
    performCommand<number, string>(command, {
      ...settings,
      call: async ({ onEvent, use }) => {
        use({ [Symbol.asyncDispose]: () => note("closed") });
        await onEvent("one");
        steps.push("between");
        await onEvent("two");
        return 2;
      },
      exitCode: () => ExitCode.incomplete,
      renderer: {
        eventText: (event) => note(`text ${event}`),
        eventJson: (event) => note(`json ${event}`),
        text: (count) => note(`text of ${count}`),
        json: (count, exitCode) => note(`json of ${count} with ${exitCode}`),
        remarks: () => note("remarks"),
      },
    }),
  );
  await command.parseAsync(words, { from: "user" });
  return steps;
}

describe("a command", () => {
  it("prints only text, and closes what it opened after that", async () => {
    assert.deepEqual(await stepsOf([]), ["text one", "between", "text two", "text of 2", "remarks", "closed"]);
    assert.equal(lastCommand.exitCode, ExitCode.incomplete);
  });

  it("prints only JSON with --json, or if it knows no text", async () => {
    const json = ["json one", "between", "json two", "json of 2 with 3", "remarks", "closed"];
    assert.deepEqual(await stepsOf(["--json"]), json);
    assert.deepEqual(await stepsOf([], { json: true }), json);
  });
});
