import assert from "node:assert/strict";
import { it } from "node:test";
import type { BucketKind } from "../../../archive/read/bucket-content.ts";
import { KeySelection } from "./key-selection.ts";

const names = ["db", "db.host", "db.pool.size", "a/b c.pdf", "aba"];
const selected = (kind: BucketKind, pattern: string): readonly string[] =>
  names.filter((name) => new KeySelection(kind, [pattern]).has(name));

it("selects keys as subjects are selected", () => {
  assert.deepEqual(selected("key-value", "db.*"), ["db.host"]);
  assert.deepEqual(selected("key-value", "db.>"), ["db.host", "db.pool.size"]);
  assert.throws(() => selected("key-value", "db..x"), { code: "USAGE" });
});

it("selects objects by their names, where * is any text", () => {
  assert.deepEqual(selected("objects", "db.*"), ["db.host", "db.pool.size"]);
  assert.deepEqual(selected("objects", "*b c*f"), ["a/b c.pdf"]);
  assert.deepEqual(selected("objects", "db"), ["db"]);
  assert.deepEqual(selected("objects", "ab*ba"), []);
});
