import assert from "node:assert/strict";
import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { confirmRepository, LocationTrust } from "./location-trust.ts";
import { sealLog } from "./log/log-object.ts";
import { writeAttachment } from "./reports/attachments.ts";
import { Repository } from "./repository.ts";
import { DiskStore } from "./store/disk/disk-store.ts";
import { locationNames } from "./store/locations.ts";

const identity = await generateX25519Identity();
const holder = { recipients: [await identityToRecipient(identity)] };
const changed = { code: "REPOSITORY_CHANGED" };

describe("RP-104: the repository that a host trusts at a location", () => {
  const stateHome = process.env.XDG_STATE_HOME;
  let directory = "";
  const path = (name: string): string => join(directory, name);
  const create = (name: string): Promise<Repository> => Repository.init(new DiskStore(path(name)), holder);
  const open = (name: string): Promise<Repository> =>
    Repository.open(new DiskStore(path(name)), { identities: [identity] });
  const admit = async (repository: Repository, address = path("main")): Promise<void> =>
    await (await LocationTrust.at(address, {})).admit(repository);

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "relight-test-"));
    process.env.XDG_STATE_HOME = path("state");
  });
  afterEach(() => {
    process.env.XDG_STATE_HOME = stateHome ?? "";
    rmSync(directory, { recursive: true, force: true });
  });

  it("is not impersonated by a copy of its config", async () => {
    await admit(await create("main"));
    await create("other");
    cpSync(path("main/config"), path("other/config"));
    await assert.rejects(admit(await open("other")), { ...changed, message: /same ID but different encryption keys/ });
  });

  it("gives way to a restore's safety backup only where an outsider cannot read that", async () => {
    const trust = await LocationTrust.at(path("main"), {});
    const createPlain = (name: string): Promise<Repository> => Repository.init(new DiskStore(path(name)), undefined);
    await trust.admit(await createPlain("main"));
    const [plain, encrypted, other] = [await createPlain("plain"), await create("encrypted"), await create("other")];
    await trust.admitForRestore(plain, { hasAgeKey: false });
    await assert.rejects(trust.admit(plain), changed);

    await trust.remember(encrypted);
    await assert.rejects(trust.admitForRestore(plain, { hasAgeKey: false }), changed);
    await assert.rejects(trust.admitForRestore(other, { hasAgeKey: true }), changed);
    await trust.admitForRestore(other, { hasAgeKey: false });
    await assert.rejects(trust.admit(other), changed);
  });

  it("survives a rotation, also for a write-only key", async () => {
    const repository = await create("main");
    await admit(repository);
    await repository.keyRing.rotate(holder);
    const rotated = await open("main");
    await admit(rotated);
    const host = await generateX25519Identity();
    await rotated.keyRing.add({ recipients: [await identityToRecipient(host)] }, { messages: false });
    await admit(await Repository.open(new DiskStore(path("main")), { identities: [host] }));
  });

  it("applies to every spelling of a path, and to a symlink in its place", async () => {
    await admit(await create("main"));
    const other = await create("other");
    symlinkSync(path("main"), path("link"));
    for (const address of [`${path("main")}/`, relative(process.cwd(), path("main")), path("link")])
      await assert.rejects(admit(other, address), changed);
    renameSync(path("main"), path("away"));
    symlinkSync(path("other"), path("main"));
    await assert.rejects(admit(other), changed);
  });

  it("tells buckets apart by their server, and not by their spelling", async () => {
    const names = await locationNames("s3://bucket/nats", { s3Endpoint: "https://minio.example" });
    assert.deepEqual(await locationNames("s3://bucket/nats/", { s3Endpoint: "https://MINIO.example:443/" }), names);
    assert.deepEqual(await locationNames("s3:https://minio.example/bucket/nats", {}), names);
    assert.notDeepEqual(await locationNames("s3://bucket/nats", { s3Endpoint: "https://other.example" }), names);
  });

  it("changes only to the repository that the operator has confirmed", async () => {
    const [first, second, third] = [await create("main"), await create("second"), await create("third")];
    await admit(first);
    const refusal = await (await LocationTrust.at(path("main"), {})).findRefusal(second);
    const [code = ""] = /(?<=key trust )\w+/.exec(refusal?.hint ?? "") ?? [];
    await assert.rejects(confirmRepository(code.slice(1)), { code: "USAGE" });
    await confirmRepository(code, { dryRun: true });
    await assert.rejects(admit(second), changed);
    await confirmRepository(code);
    await assert.rejects(admit(third), changed);
    await admit(second);
    await assert.rejects(admit(first), changed);
  });

  it("is kept in memory if the state directory cannot be written", async () => {
    writeFileSync(path("state"), "");
    await admit(await create("main"));
    await assert.rejects(admit(await create("other")), { ...changed, hint: /restart/ });
  });

  it("guards packs, the log and attachments", async () => {
    await admit(await create("main"));
    const other = await create("other");
    other.keyRing.guardMessages(() => admit(other));
    mkdirSync(path("stub"));
    writeFileSync(path("stub/messages"), "secret");
    await assert.rejects(sealLog(other.keyRing, "logs/1", []), changed);
    await assert.rejects(writeAttachment(other, path("stub")), changed);
    await assert.rejects(other.messageWriter().add(Buffer.from("secret")), changed);
  });
});
