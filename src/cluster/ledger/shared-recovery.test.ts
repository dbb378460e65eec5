import assert from "node:assert/strict";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { before, remembered, rememberingServer } from "../../../test/support/sketch-situation.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { RelightError } from "../../errors.ts";
import { newKeyPair } from "../../repository/packs/keys.ts";
import { Repository } from "../../repository/repository.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { findStream, type Ledger, type LedgerStream, updateLedgerStream } from "../state/ledger.ts";
import { recoveryPlaces } from "./find-ledger-path.ts";
import { changeLedgerFile, readLedgerFile } from "./ledger-file.ts";
import { SharedRecovery } from "./shared-recovery.ts";

/** A directory whose clock goes back a year with every object, and that can refuse to be written. */
class OddStore extends DiskStore {
  isFull = false;
  #year = 2090;

  override async now(): Promise<Date> {
    return new Date(`${this.#year--}-01-01T00:00:00Z`);
  }

  override async put(name: string, bytes: Uint8Array): Promise<void> {
    if (this.isFull) throw new RelightError("STORE_FAILED", "no room");
    await super.put(name, bytes);
  }

  /** As if its objects were locked. */
  override async delete(name: string): Promise<void> {
    if (name.startsWith("reports/")) throw new RelightError("DELETION_REFUSED", "locked");
    await super.delete(name);
  }
}

const pending = {
  since: before(0),
  because: "",
  backup: "/b",
  created: null,
  takenAt: "",
  lastSeq: 100,
  messages: 100,
};
const removed = (ledger: Ledger): Ledger => ({
  ...rememberingServer("n3", 0, 0)(ledger),
  streams: [remembered("ONE", ["n3"], { owed: pending })],
});

async function scene(directory: string) {
  const store = new OddStore(join(directory, "repository"));
  const owner = await Repository.init(store, { recipients: [(await newKeyPair()).recipient] });
  const warnings: string[] = [];
  const host = async (name: string, { cluster = "C", repository = owner } = {}) => {
    const ledger = join(directory, name, "ledger.json");
    const { newBackups } = recoveryPlaces(ledger);
    const onWarning = (text: string): void => void warnings.push(text);
    const shared = await SharedRecovery.open({ repository, cluster, ledger, newBackups, onWarning });
    const note = (change: (known: Ledger) => Ledger) => changeLedgerFile(ledger, change).then(() => shared.share());
    const known = await readLedgerFile(ledger);
    return {
      shared,
      newBackups,
      note,
      known,
      one: known && findStream(known, "APP", "ONE"),
      set: (changes: Partial<LedgerStream>) =>
        note((all) => updateLedgerStream(all, "APP/ONE", (one) => ({ ...one, ...changes }))),
    };
  };
  return { store, owner, warnings, host };
}

describe("the pending work of a recovery in a repository", () => {
  it("CA-17: goes from host to host in the order of its writing, whatever the clocks say", () =>
    inTemporaryDirectory(async (directory) => {
      const { host } = await scene(directory);
      const first = await host("a");
      await first.note(removed);
      await first.set({ restoringAt: "2999-01-01T00:00:00.000Z", countersAt: "2999-01-01T00:00:00.000Z" });
      assert.equal((await host("elsewhere", { cluster: "D" })).known, undefined);
      const second = await host("b");
      assert.equal(second.one?.owed?.lastSeq, 100);
      assert.ok(Date.parse(second.one?.restoringAt ?? "") <= Date.now());
      await second.set({ owed: null, restoringAt: null, countersAt: before(0) });
      await second.shared.share({ hasEnded: true });
      await assert.rejects(first.set({ deletedAt: before(0) }), { code: "LOCKED" });
      const { one } = await host("a");
      assert.deepEqual([one?.owed, one?.restoringAt, one?.deletedAt], [null, null, null]);
      // Of a finished recovery a new host needs only the removed server, for the same --gone.
      const { known } = await host("c");
      assert.deepEqual([known?.servers.map(({ name }) => name), known?.streams], [["n3"], []]);
    }));

  it("includes what a person has to check, until one host has reported it", () =>
    inTemporaryDirectory(async (directory) => {
      const { host } = await scene(directory);
      const checks = [{ step: "ask:repeats:APP/COPY", text: "APP/COPY was lost", hint: "Compare it." }];
      await (await host("a")).note((ledger) => ({ ...removed(ledger), checks }));
      const second = await host("b");
      assert.deepEqual(second.known?.checks, checks);
      await second.note((ledger) => ({ ...ledger, checks: undefined }));
      assert.equal((await host("a")).known?.checks, undefined);
    }));

  it("CA-18: includes the messages of a stub, which a write-only key does not open", () =>
    inTemporaryDirectory(async (directory) => {
      const { store, owner, host } = await scene(directory);
      const first = await host("a");
      const aside = join(first.newBackups, "ONE.meanwhile");
      await mkdir(aside, { recursive: true });
      await writeFile(join(aside, "archive"), "20 messages");
      await first.note(removed);
      await first.set({ owed: { ...pending, meanwhile: [{ backup: aside, messages: 20, lastSeq: 20 }] } });
      const { recipient, identity = "" } = await newKeyPair();
      await owner.keyRing.add({ recipients: [recipient] }, { messages: false });
      const repository = await Repository.open(store, { identities: [identity] });
      await assert.rejects(host("writer", { repository }), { code: "WRONG_KEY" });
      const second = await host("b");
      const copy = join(second.newBackups, "ONE.meanwhile");
      assert.equal(second.one?.owed?.meanwhile?.[0]?.backup, copy);
      assert.equal(await readFile(join(copy, "archive"), "utf8"), "20 messages");
      await second.set({ owed: null });
      assert.deepEqual(await store.list("attachments/"), []);
    }));

  it("CA-17: stays on its host if the repository cannot be written, unless the repository already lists some", () =>
    inTemporaryDirectory(async (directory) => {
      const { store, warnings, host } = await scene(directory);
      store.isFull = true;
      await (await host("a")).note(removed);
      assert.match(warnings.join(), /only be resumed from this host/);
      store.isFull = false;
      const again = await host("a");
      await again.shared.share();
      store.isFull = true;
      await assert.rejects(again.set({ deletedAt: before(0) }), { code: "STORE_FAILED" });
    }));
});
