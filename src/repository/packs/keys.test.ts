import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Decrypter, generateHybridIdentity, identityToRecipient } from "age-encryption";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { isRelightError } from "../../errors.ts";
import { Repository } from "../repository.ts";
import { DiskStore } from "../store/disk/disk-store.ts";
import { encrypterFor, keyKind, lockKeys, newKeyPair, unlockKeys } from "./keys.ts";

describe("the keys of a repository", () => {
  it("RP-20: are stored in a standard age file, which opens with its password and no other", async () => {
    const keys = { catalogue: [await newKeyPair()], messages: [await newKeyPair()] };
    const file = await lockKeys(keys, { password: "secret" });
    const age = new Decrypter();
    age.addPassphrase("secret");
    assert.deepEqual(JSON.parse(await age.decrypt(file, "text")).messages, keys.messages);
    assert.deepEqual(await unlockKeys(file, { password: "secret" }), keys);
    assert.equal(await unlockKeys(file, { password: "Secret" }), undefined);
    assert.equal(await unlockKeys(file, { identities: [keys.catalogue[0]?.identity as string] }), undefined);
    assert.equal(keyKind(file), "password");
  });

  it("can be locked for a post-quantum recipient, but not together with a classic one", async () => {
    const classic = await newKeyPair();
    const keys = { catalogue: [classic], messages: [classic] };
    const identity = await generateHybridIdentity();
    const recipient = await identityToRecipient(identity);
    assert.deepEqual(
      await unlockKeys(await lockKeys(keys, { recipients: [recipient] }), { identities: [identity] }),
      keys,
    );
    await assert.rejects(encrypterFor({ recipients: [recipient, classic.recipient] }), { code: "USAGE" });
  });

  it("RP-21: a write-only key opens the catalogue but no messages", async () => {
    await inTemporaryDirectory(async (directory) => {
      const store = new DiskStore(directory);
      const owner = await newKeyPair();
      const host = await newKeyPair();
      const made = await Repository.init(store, { recipients: [owner.recipient] });
      await made.keyRing.add({ recipients: [host.recipient] }, { messages: false });
      const writing = await Repository.open(store, { identities: [host.identity as string] });
      const messages = writing.messageWriter();
      const records = writing.recordWriter();
      const message = await messages.add(Buffer.from("m"));
      const record = await records.add(Buffer.from("r"));
      await messages.finish();
      await records.finish();
      assert.equal(Buffer.from(await writing.readPiece(record)).toString(), "r");
      await assert.rejects(writing.readPiece(message), (error) => isRelightError(error, "WRONG_KEY"));
      const reading = await Repository.open(store, { identities: [owner.identity as string] });
      assert.equal(Buffer.from(await reading.readPiece(message)).toString(), "m");
    });
  });
});
