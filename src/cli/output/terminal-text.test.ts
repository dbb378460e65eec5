import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { shellCommand } from "../../hints/shell-command.ts";
import { paint, terminalText } from "./print-text.ts";
import { ProgressLine } from "./progress-line.ts";
import { renderTable } from "./table.ts";

const name = "\x1b[31mA\r\u202e";
const shown = String.raw`\x1b[31mA\x0d\u202e`;

describe("text for a terminal", () => {
  it("has Relight's colours, and not the same ones from a name", () => {
    assert.equal(terminalText(`${paint("red", name, true)} ${name}\n`), `\x1b[31m${shown}\x1b[39m ${shown}\n`);
  });

  it("has tables that are as wide as the names are shown", () => {
    const rows = [
      [paint("red", "FAIL", true), name, "x"],
      ["ok", "a\nb", "x"],
    ];
    assert.deepEqual(
      terminalText(renderTable(["", "Name", "State"], rows))
        .split("\n")
        .slice(2, 4),
      [`\x1b[31mFAIL\x1b[39m  ${shown}  x`, `ok    ${"a\\x0ab".padEnd(shown.length)}  x`],
    );
  });

  it("has no raw name in the progress line", () => {
    let text = "";
    const line = new ProgressLine({ isTTY: true, columns: 120, write: (more) => (text += more) }, { progress: true });
    line.update({ label: name, phase: "sending", done: 1, total: 2 });
    assert.ok(process.env.TERM === "dumb" || text.startsWith(`\r${shown}  sending`), JSON.stringify(text));
  });

  it("breaks no command, whatever its names are", () => {
    for (const stream of [name, "orders", "a;b)", "it's", "a,b", "-x", "a\u00a0b"]) {
      for (const command of [
        shellCommand`relight stream cluster step-down ${stream} --preferred ${"n 2"}`,
        shellCommand`nats consumer edit ${stream} ${stream} --replicas 3`,
      ]) {
        assert.equal(
          terminalText(`Run this: ${command}, then look again`, 20),
          `Run this:\n  ${command},\n  then look again`,
        );
      }
    }
    const flag = shellCommand`--restore ${name}`;
    assert.equal(terminalText(`If it is lost, pass ${flag} to it`, 20), `If it is lost, pass\n  ${flag}\n  to it`);
  });
});
