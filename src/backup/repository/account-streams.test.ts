import assert from "node:assert/strict";
import { it } from "node:test";
import { streamSelector } from "./account-streams.ts";

const named = (key: string) => ({ account: key.split("/")[0] ?? "", stream: key.split("/")[1] ?? "" });

function selected(typed: string, keys: readonly string[], known = keys): string[] {
  const selects = streamSelector({ streams: [typed] }, known.map(named));
  return keys.filter((key) => selects(named(key)));
}

it("a bucket's name selects its stream, unless the account has another stream that it could mean", () => {
  assert.deepEqual(selected("conf", ["A/KV_conf", "A/KV_other", "B/OBJ_conf"]), ["A/KV_conf", "B/OBJ_conf"]);
  assert.deepEqual(selected("A/conf", ["A/KV_conf", "B/KV_conf"]), ["A/KV_conf"]);
  assert.deepEqual(selected("conf", ["A/conf", "A/KV_conf", "B/KV_conf"]), ["A/conf", "B/KV_conf"]);
  assert.deepEqual(selected("conf", ["A/KV_conf", "A/OBJ_conf"]), []);
});

it("a bucket that is created later is selected too", () => {
  assert.deepEqual(selected("conf", ["A/KV_conf"], []), ["A/KV_conf"]);
});
