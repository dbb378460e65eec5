import assert from "node:assert/strict";
import { describe, it } from "node:test";
import stringWidth from "fast-string-width";
import { paint } from "./print-text.ts";
import { renderTable } from "./table.ts";

const columns = [
  { title: "" },
  { title: "Stream" },
  { title: "R", dropOrder: 3 },
  { title: "Leader", dropOrder: 2 },
  { title: "Messages", dropOrder: 4 },
  { title: "Last Sequence", dropOrder: 1 },
  { title: "State" },
];
const long = "ORDERS_of_the_european_shops_with_all_their_returns_2026_one";
const gone = "GONE: it was on n3, which does not answer; no other server holds any of it";
const rows = [
  ["FAIL", long, "?", "none", "?", "?", gone],
  ["WARN", "ORDERS", "R3", "n2", "1,200", "1,204,331", "n3 is down, one more loss stops it"],
  ["ok", "订单_東京", "R3", "n2", "20", "20", "3 replicas, all current"],
  ["ok", "KV_settings", "R3", "n2", "20", "20", "3 replicas, all current"],
];
const words = (text: string): string => text.split(/\s+/).join(" ");

describe("a table", () => {
  it("has all columns, each as wide as its content, when its width is unlimited", () => {
    const [head, , ...lines] = renderTable(columns, rows, Number.POSITIVE_INFINITY).trimEnd().split("\n");
    assert.match(head ?? "", /^ +Stream +R +Leader +Messages +Last Sequence +State$/);
    assert.equal(lines.length, rows.length);
    assert.ok(lines[0]?.endsWith(gone));
  });

  for (const room of [60, 80, 100, 200]) {
    it(`fits into ${room} columns, with complete names and states`, () => {
      const text = renderTable(columns, rows, room);
      for (const line of text.split("\n")) {
        assert.ok(stringWidth(line) <= room || line === `FAIL  ${long}`, `${stringWidth(line)}: ${line}`);
      }
      for (const [, name = "", , , , , state = ""] of rows) {
        assert.ok(text.includes(name), name);
        assert.ok(words(text).includes(state), state);
      }
    });
  }

  it("leaves out columns in their drop order", () => {
    const titles = (room: number): string => words(renderTable(columns, rows, room).split("\n")[0] ?? "").trim();
    assert.equal(titles(80), "Stream R Leader Messages State");
    assert.equal(titles(60), "Stream R Messages State");
    assert.equal(titles(30), "Stream State");
  });

  it("gives a name that is much longer than the others a line of its own", () => {
    const lines = renderTable(columns, rows, 80).split("\n");
    assert.equal(lines[2], `FAIL  ${long}`);
    assert.match(lines[3] ?? "", /^ {19}\? {3}none +\? {2}GONE: it was on n3/);
  });

  it("measures wide characters and colours by their width on the screen", () => {
    const red = paint("red", "FAIL", true);
    const [, , colored, wide, plain] = renderTable(
      ["", "Name", "State"],
      [
        [red, "a", "x"],
        ["ok", "東京", "x"],
        ["ok", "b", "x"],
      ],
    ).split("\n");
    assert.equal(colored, `${red}  a     x`);
    assert.equal(wide, "ok    東京  x");
    assert.equal(plain, "ok    b     x");
  });

  it("aligns numbers to the right, also when some are unknown", () => {
    assert.equal(
      renderTable(
        ["Name", "Size"],
        [
          ["a", "12 KiB"],
          ["b", "?"],
          ["c", ""],
        ],
      ),
      "Name    Size\n────  ──────\na     12 KiB\nb          ?\nc\n",
    );
  });

  it("takes more rows than a function can have arguments", () => {
    const many = Array.from({ length: 200_000 }, (_, index) => [`key${index}`, String(index)]);
    assert.equal(renderTable(["Key", "Revision"], many).split("\n").length, many.length + 3);
  });
});
