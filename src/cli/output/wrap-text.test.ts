import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { styleText } from "node:util";
import { breakLine, wrapText } from "./wrap-text.ts";

describe("wrapped text", () => {
  it("is not wrapped without a terminal", () => {
    const line = "word ".repeat(100);
    assert.equal(wrapText(line, Number.POSITIVE_INFINITY), line);
  });

  it("never folds a command of another program either", () => {
    for (const line of [
      "  sudo cp /home/somebody/.config/relight/relight.service /etc/systemd/system/",
      "  export RELIGHT_CONFIG='/home/some body/relight.yaml'",
    ])
      assert.equal(wrapText(line, 30), line);
    assert.equal(
      wrapText("Protect it with: chmod o-rwx /a/long/path", 30),
      "Protect it with:\n  chmod o-rwx /a/long/path",
    );
  });

  it("is indented to the text after a label, else by two columns", () => {
    assert.equal(
      wrapText("     Why:       n3 is gone, as the operator says", 40),
      "     Why:       n3 is gone, as the\n                operator says",
    );
    const mark = styleText("red", "ok  ", { validateStream: false });
    assert.equal(wrapText(`${mark}  one two three four`, 16), `${mark}  one two\n      three four`);
    assert.equal(
      wrapText("  Hint: Bring them back with their disks", 26),
      "  Hint: Bring them back\n    with their disks",
    );
  });

  it("keeps words and commands whole", () => {
    const command = "relight cluster apply --gone n3 --backups ./all";
    assert.equal(
      wrapText(`To do it: ${command}, and the same credentials`, 50),
      `To do it:\n  ${command},\n  and the same credentials`,
    );
    const name = "ORDERS_of_the_european_shops";
    assert.equal(
      wrapText(`     Blocked:   ${name}: no backup`, 36),
      `     Blocked:\n       ${name}:\n       no backup`,
    );
  });

  it("cuts only words that are wider than the screen", () => {
    const red = styleText("red", "FAIL", { validateStream: false });
    assert.deepEqual(breakLine(`${red}abcdef`, 6), [`${red}ab`, "cdef"]);
    assert.deepEqual(breakLine("abc", 3), ["abc"]);
  });
});
