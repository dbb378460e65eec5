import assert from "node:assert/strict";
import { it } from "node:test";
import { nkeys } from "@nats-io/nats-core";
import { nativeKey } from "./native-key.ts";

it("a native key has the library's keys and signatures, and refuses a damaged seed", () => {
  const input = Buffer.from("nonce");
  for (const pair of [nkeys.createUser(), nkeys.createAccount(), nkeys.createOperator()]) {
    const key = nativeKey(pair.getSeed());
    assert.equal(key.getPublicKey(), pair.getPublicKey());
    assert.deepEqual([...key.getPrivateKey()], [...pair.getPrivateKey()]);
    assert.deepEqual([...key.sign(input)], [...pair.sign(input)]);
    const seed = pair.getSeed();
    const corrupted = seed.with(9, seed[9] === 65 ? 66 : 65);
    assert.throws(() => nativeKey(corrupted));
  }
});
