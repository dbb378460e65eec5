import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { SleeplessClock } from "../../../test/support/test-clock.ts";
import { RelightError } from "../../errors.ts";
import { listKeys } from "../../repository/keys/key-files.ts";
import { newKeyPair } from "../../repository/packs/keys.ts";
import { Repository } from "../../repository/repository.ts";
import { writeSite } from "../../repository/sites/site-list.ts";
import { changedStore } from "../../repository/store/guarded-store.ts";
import type { Store } from "../../repository/store/store.ts";
import { listHistory } from "../history/history-records.ts";
import { addKey } from "./add-key.ts";
import type { KeyGroup, KeyMember } from "./key-member.ts";
import { removeKey } from "./remove-key.ts";
import { rotateKeys } from "./rotate-keys.ts";

async function person(name: string) {
  const { recipient, identity = "" } = await newKeyPair();
  return { holder: { recipients: [recipient], name }, unlock: { identities: [identity] } };
}
type Person = Awaited<ReturnType<typeof person>>;

const [agent, alice, bob] = [await person("agent"), await person("alice"), await person("bob")];

/** A repository and its copy, which the agent's key opens. */
async function twoRepositories(copyHolder = agent.holder) {
  const [main, copy] = [new MemoryStore(), new MemoryStore()];
  await Repository.init(main, agent.holder);
  await Repository.init(copy, copyHolder);
  const member = async (
    store: Store,
    name: string | undefined,
    by: Person,
    configured: Person,
  ): Promise<KeyMember> => ({
    repository: await Repository.open(store, by.unlock),
    unlock: by.unlock,
    location: { copy: name, words: [] },
    configured: { unlock: configured.unlock, source: "the key file" },
  });
  const open = async (by = agent, configured = by, inCopy: Partial<Store> = {}): Promise<KeyGroup> => [
    await member(main, undefined, by, configured),
    await member(changedStore(copy, inCopy), "offsite", by, configured),
  ];
  const namesIn = async (store: Store): Promise<string> =>
    (await listKeys(store))
      .map(({ name }) => name)
      .sort()
      .join();
  const idOf = async (name: string, store = main): Promise<string> =>
    (await listKeys(store)).find((key) => key.name === name)?.id ?? "";
  return { main, copy, open, idOf, names: async () => [await namesIn(main), await namesIn(copy)] };
}

const add = (group: KeyGroup, { holder }: Person, writeOnly = false) =>
  addKey({}, group, { holder, writeOnly, dryRun: false });
const remove = (group: KeyGroup, id: string) => removeKey({}, group, id, { dryRun: false });
const rotate = (group: KeyGroup, { holder }: Person, removeOthers = false) =>
  rotateKeys({ clock: new SleeplessClock() }, group, { dryRun: false, removeOthers, holder: async () => holder });
const failing = (code: RelightError["code"]) => () => Promise.reject(new RelightError(code, "refused"));

describe("a key change in a repository and its copy", () => {
  it("removes the corresponding key, and no other", async () => {
    const { open, idOf, names } = await twoRepositories();
    await add(await open(), alice);
    await add(await open(), bob);
    await remove(await open(), await idOf("bob"));
    assert.deepEqual(await names(), ["agent,alice", "agent,alice"]);
    // The first keys were created separately, and the first `add` has linked them.
    await remove(await open(alice), await idOf("agent"));
    assert.deepEqual(await names(), ["alice", "alice"]);
  });

  it("never guesses which key corresponds, nor trusts a link that no key holder has written", async () => {
    const { copy, open, idOf, names } = await twoRepositories();
    const [own, other] = await open();
    await own.repository.keyRing.add(alice.holder);
    await own.repository.keyRing.add(bob.holder);
    await remove(await open(), await idOf("bob"));
    const stranger = await other?.repository.keyRing.add(bob.holder);
    const link = "link-0123456789abcdef";
    await own.repository.writeNote(`key-info/${await idOf("alice")}-${link}`, {});
    await copy.put(`key-info/${stranger}-${link}`, Buffer.from("{}"));
    await assert.rejects(remove(await open(), await idOf("alice")), { code: "USAGE", context: { keys: [stranger] } });
    assert.deepEqual(await names(), ["agent,alice", "agent,bob"]);
  });

  it("does not link a key that somebody else needs too", async () => {
    const recipients = [...agent.holder.recipients, ...bob.holder.recipients];
    const { open, idOf, names } = await twoRepositories({ recipients, name: "shared" });
    await add(await open(), alice);
    await assert.rejects(remove(await open(alice), await idOf("agent")), /cannot tell whether/);
    assert.deepEqual(await names(), ["agent,alice", "alice,shared"]);
  });

  it("keeps the key that the configured credentials need in either repository", async () => {
    const { open, idOf, names } = await twoRepositories();
    await add(await open(), alice);
    const id = await idOf("agent");
    await assert.rejects(remove(await open(alice, agent), id), /would not open the main repository/);
    const [own] = await open();
    await own.repository.keyRing.add(agent.holder, { messages: false });
    await assert.rejects(remove(await open(alice, agent), id), /would not open/);
    await own.repository.keyRing.add(bob.holder);
    await assert.rejects(remove(await open(alice, bob), id), /would not open copy offsite/);
    assert.deepEqual(await names(), ["agent,agent,alice,bob", "agent,alice"]);
  });

  it("changes nothing if the copy is read-only, or has keys that a rotation would remove unasked", async () => {
    const { open, names } = await twoRepositories();
    const readOnly = () => open(agent, agent, { put: failing("STORE_DENIED") });
    await assert.rejects(add(await readOnly(), alice), /copy offsite: .* No keys were changed/);
    await assert.rejects(rotate(await readOnly(), alice), /copy offsite: .* No keys were changed/);
    await (await open())[1]?.repository.keyRing.add(bob.holder);
    await assert.rejects(rotate(await open(), alice), /copy offsite: 1 other key would lose access/);
    assert.deepEqual(await names(), ["agent", "agent,bob"]);
    await rotate(await open(), alice, true);
    assert.deepEqual(await names(), ["alice", "alice"]);
  });

  it("finishes a removal that the copy has refused", async () => {
    const { open, idOf, names } = await twoRepositories();
    await add(await open(), alice);
    const id = await idOf("alice");
    const locked = await open(agent, agent, { delete: failing("DELETION_REFUSED") });
    await assert.rejects(remove(locked, id), { code: "DELETION_REFUSED", message: /^copy offsite: / });
    assert.deepEqual(await names(), ["agent", "agent,alice"]);
    await remove(await open(), id);
    assert.deepEqual(await names(), ["agent", "agent"]);
  });

  it("gives a new key the same access in both", async () => {
    const { copy, open } = await twoRepositories();
    const [own, other] = await open();
    await own.repository.keyRing.add(alice.holder, { messages: false });
    await other?.repository.keyRing.add(alice.holder);
    await assert.rejects(add((await open(alice)).toReversed() as unknown as KeyGroup, bob), { code: "WRONG_KEY" });
    await add(await open(alice), bob);
    assert.equal((await Repository.open(copy, bob.unlock)).readsMessages, false);
  });

  it("is in the audit log of each site, with the key that made it", async () => {
    const { open } = await twoRepositories();
    const { repository } = (await open())[0];
    const site = await writeSite(repository, { number: 2, id: "id2", name: "second", version: 0, stays: [] });
    await add(await open(), bob, true);
    await rotate(await open(), alice, true);
    const [own, other = own] = await open(alice);
    for (const view of [own.repository, own.repository.ofSite(site), other.repository]) {
      const records = await Array.fromAsync(await listHistory(view, {}), ({ read }) => read());
      const ended = records.filter((record) => record?.result === "ok");
      assert.match(
        ended
          .map((record) => `${record?.by?.key?.name}: ${record?.summary}`)
          .sort()
          .join("\n"),
        /^agent: Added write-only key \w+ \(bob\).*\nagent: Rotated the keys: .* with \w+ \(alice\).*$/,
      );
    }
  });
});
