import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { BucketRules } from "../../repository/store/bucket-rules.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { changedStore } from "../../repository/store/guarded-store.ts";
import { LifecycleReader } from "./lifecycle-reader.ts";

const harmless: BucketRules = { maker: "Amazon S3", prefix: "", keepsVersions: false, rules: [] };
const expiring: BucketRules = { ...harmless, rules: [{ id: "tidy", prefix: "", action: "expire" }] };
const hidden: BucketRules = { ...harmless, hiddenBecause: "that takes a permission" };

type Verification = Parameters<LifecycleReader["read"]>[0];

/** Returns a function that sets the bucket's rules, and tells whether the reader knows of an expiry at that minute. */
function startReader(): (rules: BucketRules, minute: number, verification?: Verification) => Promise<boolean> {
  let current = harmless;
  const reader = new LifecycleReader(changedStore(new DiskStore("unused"), { rules: async () => current }));
  return async (rules, minute, verification) => {
    current = rules;
    return (await reader.read(verification, new Date(minute * 60_000)))?.expiry !== undefined;
  };
}

describe("LifecycleReader", () => {
  it("sees a new rule within an hour, and its end at the next verification", async () => {
    const expires = startReader();
    assert.equal(await expires(harmless, 0), false);
    assert.equal(await expires(expiring, 59), false);
    assert.equal(await expires(expiring, 60), true);
    assert.equal(await expires(harmless, 61), true);
    assert.equal(await expires(harmless, 62, { at: "first", content: {} }), false);
  });

  it("takes the word of a verification for rules that it may not read", async () => {
    const expires = startReader();
    const seen = { at: "first", content: { lifecycle: { expiry: { text: "a rule" } } } };
    assert.equal(await expires(hidden, 0, seen), true);
    assert.equal(await expires(hidden, 120, seen), true);
    assert.equal(await expires(hidden, 121, { at: "second", content: { lifecycle: {} } }), false);
  });
});
