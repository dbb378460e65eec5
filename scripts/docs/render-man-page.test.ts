import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { it } from "node:test";
import { buildProgram, everyCommand } from "../../src/cli/build-program.ts";
import { commandPath } from "../../src/cli/command-path.ts";
import { onPath } from "../../test/support/on-path.ts";
import { renderManPage } from "./render-man-page.ts";

const page = renderManPage();

it("the man page has every command and every visible flag", () => {
  const text = page.replaceAll("\\-", "-");
  for (const command of everyCommand(buildProgram()).filter(({ commands }) => commands.length === 0)) {
    assert.ok(text.includes(`.SS relight ${commandPath(command)}`), commandPath(command));
    for (const { flags } of command.options.filter(({ hidden }) => !hidden)) {
      assert.ok(text.includes(`\\fB${flags}\\fR`), `${commandPath(command)} ${flags}`);
    }
  }
});

it("groff formats the man page without warnings, and keeps examples pasteable", { skip: !onPath("groff") }, () => {
  const { stdout, stderr } = spawnSync("groff", ["-man", "-Tutf8", "-ww", "-P-cbu"], { input: page, encoding: "utf8" });
  assert.equal(stderr, "");
  assert.match(stdout, /relight archive ls \.\/orders --subject 'orders\.eu\.>' --limit 20/);
});
