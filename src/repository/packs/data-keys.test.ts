import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { Decrypter, Encrypter } from "age-encryption";
import { unwrapDataKey, wrapDataKey } from "./data-keys.ts";
import { newKeyPair } from "./keys.ts";

const [owner, other] = [await newKeyPair(), await newKeyPair()];
const dataKey = new Uint8Array(randomBytes(32));

describe("a wrapped data key", () => {
  it("opens with the age library, and has the size of the library's file", async () => {
    const decrypter = new Decrypter();
    decrypter.addIdentity(owner.identity as string);
    const wrapped = await wrapDataKey(dataKey, owner);
    assert.deepEqual(await decrypter.decrypt(wrapped), dataKey);
    assert.equal(wrapped.length, 232);
  });

  it("can come from the age library, as in earlier releases, and be for an older key", async () => {
    const encrypter = new Encrypter();
    encrypter.addRecipient(owner.recipient);
    assert.deepEqual(await unwrapDataKey(await encrypter.encrypt(dataKey), [other, owner]), dataKey);
  });

  it("shares no ephemeral key or nonce with another one", async () => {
    const [first, second] = [await wrapDataKey(dataKey, owner), await wrapDataKey(dataKey, owner)];
    const shareOf = (file: Uint8Array): string | undefined => Buffer.from(file).toString("latin1").split("\n")[1];
    assert.notEqual(shareOf(first), shareOf(second));
    assert.notDeepEqual(first.subarray(-64, -48), second.subarray(-64, -48));
  });

  it("is rejected if any byte is changed, or if it is truncated", async () => {
    const wrapped = await wrapDataKey(dataKey, owner);
    for (let at = 0; at < wrapped.length; at++) {
      const changed = wrapped.with(at, (wrapped[at] as number) ^ 0x10);
      await assert.rejects(unwrapDataKey(changed, [owner]), { code: "WRONG_KEY" }, `byte ${at}`);
      await assert.rejects(unwrapDataKey(wrapped.subarray(0, at), [owner]), { code: "WRONG_KEY" }, `${at} bytes`);
    }
  });

  it("RP-21: stays closed to other keys after this process has unwrapped it", async () => {
    const wrapped = await wrapDataKey(dataKey, owner);
    for (let read = 0; read < 2; read++) assert.deepEqual(await unwrapDataKey(wrapped, [owner, other]), dataKey);
    await assert.rejects(unwrapDataKey(wrapped, [{ recipient: owner.recipient }, other]), { code: "WRONG_KEY" });
  });
});
